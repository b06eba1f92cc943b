//! Moves of a program without a framework, whose client holds the string of `Sessions::run`.

use session_core::{SessionError, SessionHandle, SignIn};

use super::Player;
use super::cookies::id_in;
use super::reply::{Outcome, Reply};
use super::request::{NOTE, inspect};
use crate::model::{Checked, CredentialNo, End, Form, Truth, ensure};
use crate::moves::{Device, Job, Login};

const PROGRAM: Device = Device::Program;

impl Player<'_> {
    pub(super) async fn run_job(&mut self, job: Job) -> Checked {
        narrate!(self, "{PROGRAM} runs {job:?}");
        match job {
            Job::Write => {
                let note = self.new_note("note ");
                let work = async |session: SessionHandle| session.insert(NOTE, &note).await;
                if let Some(reply) = self.call(PROGRAM, work).await? {
                    self.written(PROGRAM, &reply, note)?;
                }
            }
            Job::SignIn(user) => {
                let Some((attempt, ticket)) = self.begin(PROGRAM, Login::Plain(user)).await? else {
                    return Ok(());
                };
                let work =
                    async |session: SessionHandle| session.sign_in(SignIn::new(ticket)).await;
                if let Some(reply) = self.call(PROGRAM, work).await? {
                    self.finish_in_browser(attempt, &reply)?;
                }
            }
            Job::Renew => {
                if let Some(reply) = self
                    .call(PROGRAM, async |session| session.renew().await)
                    .await?
                    && let Some(s) = reply.opened
                {
                    let happens = self.expect_page("a renewal", &reply)?;
                    if reply.outcome == Outcome::Done {
                        ensure!(reply.cookie.is_some(), "a renewal gives no new string");
                    }
                    self.model
                        .revoke_credentials(s, reply.cookie, happens, "renew");
                }
            }
            Job::SignOut => {
                if let Some(reply) = self
                    .call(PROGRAM, async |session| session.sign_out().await)
                    .await?
                {
                    let happens = self.expect_page("a sign-out", &reply)?;
                    if reply.outcome == Outcome::Done {
                        let string = self.client(PROGRAM).credential;
                        ensure!(string.is_none(), "a sign-out leaves its string");
                    }
                    self.signed_out(&reply, happens);
                }
            }
        }
        Ok(())
    }

    pub(super) async fn try_string(&mut self, c: CredentialNo) -> Checked {
        self.client(Device::Thief).credential = Some(c);
        if let Some(reply) = self.call(Device::Thief, async |_| Ok(())).await? {
            self.expect_page("a read", &reply)?;
            ensure!(reply.cookie.is_none(), "a string is renewed unasked");
        }
        Ok(())
    }

    /// As [`Player::request`], with the device's string. Returns `None` if `work` has not run.
    async fn call(
        &mut self,
        device: Device,
        work: impl AsyncFnOnce(SessionHandle) -> Result<(), SessionError>,
    ) -> Checked<Option<Reply<()>>> {
        let presented = self.client(device).credential;
        let before = presented.map(|c| self.model.credentials[c].text.clone());
        let mut string = before.clone();
        let mut seen = None;

        let run = self.server.sessions.run(&mut string, async |session| {
            seen = Some(inspect(&session).await?);
            work(session).await
        });
        let result = Box::pin(run).await;
        self.world.deferred.run().await;
        let outcome = self.outcome_of_run(&result)?;

        let has_run = seen.is_some();
        let seen = seen.flatten();
        let is_anew = has_run && presented.is_some() && seen.is_none();
        ensure!(!is_anew, "a dead string begins a new session");

        let is_judged = has_run || outcome != Outcome::Failed;
        let opened = if is_judged {
            self.model.check_opened(presented, seen.as_ref())?
        } else {
            None
        };
        let revoked = presented.map_or(End::NEVER, |c| self.model.revocation_of(c));
        let is_old = presented.map_or(Truth::No, |c| !self.model.works(c));
        if let Some(c) = presented {
            let s = self.model.credentials[c].session;
            self.model.authenticate(s, self.model.is_stored(c));

            let is_opened = if is_judged {
                has_run.into()
            } else {
                Truth::Maybe
            };
            self.model.present(c, string == before, is_opened);
        }

        if !has_run {
            if is_judged {
                self.reset_client(device, None);
            } else {
                ensure!(string == before, "an outage costs a program its string");
            }
            return Ok(None);
        }

        let known = self.model.sessions.len();
        let mut issued = None;
        if string != before {
            issued = string.map(|text| self.new_string(&text));
            self.reset_client(device, issued);
        }
        let session = issued.map(|c| self.model.credentials[c].session);
        let stale = ["ended", "not-signed-in", "superseded", "conflict"];
        Ok(Some(Reply {
            presented,
            opened,
            seen,
            revoked,
            cookie: issued,
            removes_cookie: false,
            created: session.filter(|s| *s >= known),
            value: result.ok(),
            outcome,
            if_stale: stale.map(|refusal| (refusal, is_old.perhaps())),
        }))
    }

    fn outcome_of_run(&mut self, result: &Result<(), SessionError>) -> Checked<Outcome> {
        self.update_time();
        self.narrate_outcome(&format_args!("{result:?}"));
        let refusal = match result {
            Ok(()) => return Ok(Outcome::Done),
            Err(SessionError::Ended) => "ended",
            Err(SessionError::Superseded) => "superseded",
            Err(SessionError::Revoked) => "revoked",
            Err(SessionError::LimitReached) => "limit-reached",
            Err(error) => return self.failed(error),
        };
        Ok(Outcome::Refused(refusal.to_owned()))
    }

    fn new_string(&mut self, text: &str) -> CredentialNo {
        let id = id_in(text);
        let model = &mut self.model;
        let s = model.find(id).unwrap_or_else(|| model.create(Some(id)));
        model.issue(Form::String, text, s, End::NEVER)
    }
}
