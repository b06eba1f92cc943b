//! Moves of an operator with the command `sessions`.

use serde_json::{Value, json};

use super::deploy::probe;
use super::request::NOTE;
use super::{Player, pick};
use crate::model::{Checked, Kind, Revoked, Seen, SessionNo, Truth, ensure};
use crate::moves::{User, Via};
use crate::setup::{Keys, Lifetime};
use crate::story::Trouble;

/// The result of a command.
struct Output {
    happens: Truth,
    sessions: Vec<Seen>,
    /// The default timeouts, if whoever answered knows them (E9).
    defaults: Option<Lifetime>,
}

impl Player<'_> {
    pub(super) async fn list(&mut self, via: Via) -> Checked {
        let request = json!({ "list": { "signed_in": true, "contents": true } });
        let output = self.command(via, "list", request).await?;
        let belongs = |s: SessionNo| self.model.sessions[s].user.is_some().into();
        self.check_output("`sessions list`", &output, belongs)
    }

    pub(super) async fn export(&mut self, via: Via, user: User) -> Checked {
        let list = json!({ "user": user.name(), "signed_in": false, "contents": true });
        let words = format!("export --user {user}");
        let output = self.command(via, &words, json!({ "list": list })).await?;
        let belongs = |s: SessionNo| {
            let session = &self.model.sessions[s];
            let is_impersonation = matches!(session.kind, Kind::Impersonation(_));
            (session.user == Some(user) && !is_impersonation).into()
        };
        self.check_output("`sessions export`", &output, belongs)
    }

    pub(super) async fn end_user(&mut self, via: Via, user: User) -> Checked {
        let (words, whose) = (format!("--user {user}"), json!({ "user": user.name() }));
        let happens = self.end(via, &words, whose).await?;
        let whom = Revoked::User { user, except: None };
        self.model
            .sign_out_all(whom, happens, "`sessions end --user`");
        Ok(())
    }

    pub(super) async fn end_session(&mut self, via: Via, nth: usize) -> Checked {
        let Some(s) = pick(&self.model.select(|it| it.id.is_some()), nth) else {
            return Ok(());
        };
        let whose = json!({ "these": [self.model.sessions[s].id] });
        let happens = self
            .end(via, &format!("<session {}>", s + 1), whose)
            .await?;
        self.model.sign_out(s, happens, "`sessions end`");
        Ok(())
    }

    pub(super) async fn end_all(&mut self, via: Via, spares_visitors: bool) -> Checked {
        let (words, whose) = if spares_visitors {
            ("--all --spare-visitors", "all_but_visitors")
        } else {
            ("--all", "everybody")
        };
        let happens = self.end(via, words, json!(whose)).await?;

        self.model.ended_all = self.model.ended_all.max(happens);
        for s in self.model.all() {
            let happens = happens.min(Truth::from(!spares_visitors).max(self.is_never_spared(s)));
            // E7.
            let is_found = Truth::from(!self.model.sessions[s].is_abandoned).max(Truth::Maybe);
            self.model
                .end(s, happens.min(is_found), "`sessions end --all`");
        }
        self.model
            .end_links(happens, "`sessions end --all`", |_| true);
        if via == Via::Store && !spares_visitors {
            // E10: the list of keys is back once a server has been probed.
            self.world.network.heal();
            probe(&self.servers[0]).await?;
        }
        Ok(())
    }

    /// Whether `--spare-visitors` ends a session.
    fn is_never_spared(&self, s: SessionNo) -> Truth {
        let session = &self.model.sessions[s];
        let mut pending = self
            .clients
            .values()
            .filter_map(|client| client.pending.as_ref());
        let is_pending = pending.any(|pending| pending.session == s);
        if session.kind != Kind::Visitor || is_pending && session.cancellations.is_empty() {
            return Truth::Yes;
        }

        // The model does not follow tickets that no client knows of.
        let successors = self.model.select(|other| other.replaces == Some(s));
        Truth::from(self.model.may_keep_tickets || !successors.is_empty()).perhaps()
    }

    async fn end(&mut self, via: Via, words: &str, whose: Value) -> Checked<Truth> {
        let request = json!({ "end": { "whose": whose, "by": { "name": "root" } } });
        let output = self.command(via, &format!("end {words}"), request).await?;
        Ok(output.happens)
    }

    async fn command(&mut self, via: Via, words: &str, request: Value) -> Checked<Output> {
        // The command can open a store itself only if all servers use just that one.
        let stores = self.server.settings.storage.stores;
        let storages = || self.servers.iter().map(|it| it.settings.storage);
        let is_direct = via == Via::Store && storages().all(|it| it.stores == stores);
        let is_encrypted = storages().any(|it| it.keys != Keys::None);
        let direct = is_direct
            .then(|| self.world.open_directly(stores))
            .flatten();
        let is_direct = direct.is_some();
        if is_direct {
            self.model.now.machine = None;
        }
        let way = if is_direct {
            "on the store"
        } else {
            "through the socket"
        };
        narrate!(self, "an operator runs `sessions {words}` {way}");

        let sessions = direct.unwrap_or_else(|| self.server.sessions.clone());
        let request = request.to_string();
        let command = async move { session_admin::carry_out(sessions, is_direct, &request).await };
        let lines = match self.is_dry_run {
            true => Ok(vec![json!({ "failed": {} }).to_string()]),
            false => self.run(Box::pin(command)).await?,
        };
        let parse = |line: &String| serde_json::from_str::<Value>(line).unwrap();
        let answers: Vec<_> = lines.unwrap().iter().map(parse).collect();
        self.update_time();
        let last = answers.last().unwrap();
        self.narrate_outcome(last);
        let happens = match &last["failed"] {
            Value::Null => Truth::Yes,
            // "There is no such session" is as good as having ended it.
            failure if failure["not_found"].is_string() => Truth::Yes,
            // E9.
            failure if failure["refused"].is_string() && is_direct && is_encrypted => Truth::No,
            failure => self.failed(failure)?.expect("the command", &[])?,
        };
        self.model.reports_later = is_direct;
        let is_racing = matches!(
            self.trouble,
            Some(Trouble::UserEndedMeanwhile(_) | Trouble::SessionEndedMeanwhile(_))
        );
        self.model.has_doubtful_notice |= is_direct && (self.model.is_troubled || is_racing);
        Ok(Output {
            happens,
            sessions: answers
                .iter()
                .filter_map(|it| seen(&it["session"]))
                .collect(),
            defaults: (!is_direct).then_some(self.server.settings.lifetime),
        })
    }

    fn check_output(
        &self,
        list: &str,
        output: &Output,
        belongs: impl Fn(SessionNo) -> Truth,
    ) -> Checked {
        for seen in &output.sessions {
            match self.model.find(seen.id) {
                Some(s) => self.model.check_seen(s, seen)?,
                None => ensure!(seen.user.is_some(), "{list} has a visitor"),
            }
        }
        // A list that breaks off may lack anything.
        let is_complete = output.happens.max(Truth::Maybe);
        let ids: Vec<_> = output.sessions.iter().map(|seen| seen.id).collect();
        let belongs = |s| belongs(s).min(is_complete);
        self.model.check_list(list, &ids, output.defaults, belongs)
    }
}

fn seen(shown: &Value) -> Option<Seen> {
    let text = |value: &Value| value.as_str().map(str::to_owned);
    Some(Seen {
        id: serde_json::from_value(shown["id"].clone()).ok()?,
        user: text(&shown["user"]),
        actor: text(&shown["actor"]),
        note: text(&shown["contents"][NOTE]),
    })
}
