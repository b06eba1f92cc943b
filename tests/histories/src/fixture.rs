//! The fixture of a concurrent history: a few sessions, tickets and secrets.

use std::num::NonZeroUsize;
use std::time::Duration;

use session_core::store::record::{Renewal, Revision, SecretHash};
use session_core::store::{
    Freshness, Remember, SessionId, SessionStore, SignInLimit, Subject, Ticket,
};
use session_core::{JsonText, LimitPolicy, ManualClock, Timeouts};

use crate::call::{Call, Draft, Edit, Plan};
use crate::recorder::Recorder;
use crate::reply::Reply;
use crate::world::World;

/// The idle timeout of the fixture's sessions.
pub(crate) const IDLE: Duration = Duration::from_secs(1_000);

/// The sessions, subjects and tickets that the calls of a concurrent history are about.
#[derive(Debug)]
pub(crate) struct Fixture {
    pub(crate) world: World,
    pub(crate) subject: Subject,
    /// A session of the subject, presented once and then renewed.
    pub(crate) user: SessionId,
    user_revision: Revision,
    user_secret: SecretHash,
    renewed_secret: SecretHash,
    /// An anonymous session.
    pub(crate) visitor: SessionId,
    visitor_revision: Revision,
    /// An id that nobody has yet.
    pub(crate) free: SessionId,
    /// Ids for sign-ins, none used twice by itself.
    pub(crate) spare: Vec<SessionId>,
    pub(crate) tickets: Vec<Ticket>,
}

impl Fixture {
    /// Creates the fixture, by calls that are recorded as task 0's.
    pub(crate) async fn set(
        mut world: World,
        store: &dyn SessionStore,
        clock: Option<&ManualClock>,
        recorder: &Recorder,
    ) -> Self {
        let subject = world.subjects[0].clone();
        let user = world.id(Some(&subject));
        let visitor = world.id(None);
        let free = world.id(Some(&subject));
        let call = async |call| recorder.perform(0, call, store, clock).await;

        let mut tickets = Vec::new();
        for _ in 0..3 {
            let subject = subject.clone();
            if let Reply::Ticket(ticket) = call(Call::Ticket { subject }).await {
                tickets.push(ticket);
            }
        }
        let draft = lasting(&mut world, None);
        let user_secret = draft.secret;
        if let Some(ticket) = tickets.pop() {
            call(Call::SignIn {
                ticket,
                id: user,
                draft,
                limit: None,
            })
            .await;
        }
        let renewed_secret = world.secret();
        let plan = Plan {
            promote: Some(user_secret),
            renew: Some(Renewal {
                issue: renewed_secret,
                replaces: user_secret,
                soft: true,
            }),
            ..Plan::default()
        }
        .built();
        let user_revision = plan.change.revision();
        call(Call::Apply {
            id: user,
            plan,
            seen: None,
        })
        .await;
        let draft = lasting(&mut world, None);
        let visitor_revision = draft.record.revision();
        call(Call::Create { id: visitor, draft }).await;
        Self {
            world,
            subject,
            user,
            user_revision,
            user_secret,
            renewed_secret,
            visitor,
            visitor_revision,
            free,
            spare: Vec::new(),
            tickets,
        }
    }

    pub(crate) fn draft(&mut self, predecessor: Option<SessionId>) -> Draft {
        lasting(&mut self.world, predecessor)
    }

    pub(crate) fn create(&mut self, id: SessionId) -> Call {
        let draft = self.draft(None);
        Call::Create { id, draft }
    }

    pub(crate) fn apply(&mut self, id: SessionId, plan: Plan) -> Call {
        let plan = plan.built();
        Call::Apply {
            id,
            plan,
            seen: None,
        }
    }

    /// A change of any kind to one of the fixture's sessions.
    pub(crate) fn any_change(&mut self, id: SessionId) -> Call {
        let plan = match self.world.rng.usize(..8) {
            0 => self.guarded(id),
            1 => Plan {
                touch: true,
                ..Plan::default()
            },
            2 => Plan {
                promote: Some(self.renewed_secret),
                ..Plan::default()
            },
            3 => self.renewal(),
            _ => self.edit(),
        };
        self.apply(id, plan)
    }

    pub(crate) fn delete(&mut self, id: SessionId) -> Call {
        let remember = self.world.remember();
        Call::Delete { id, remember }
    }

    pub(crate) fn edit(&mut self) -> Plan {
        let edits = vec![Edit::Set(self.world.name(), self.world.value())];
        Plan {
            edits,
            touch: self.world.rng.usize(..3) == 0,
            ..Plan::default()
        }
    }

    /// An edit that certainly changes the entries, so that a partial write is visible.
    pub(crate) fn visible_edit(&mut self) -> Plan {
        let value = JsonText::parse("\"no other call writes this\"").expect("valid JSON");
        Plan {
            edits: vec![Edit::Set(self.world.name(), value)],
            ..self.edit()
        }
    }

    /// A change that is guarded by the revision that the session has in the fixture.
    pub(crate) fn guarded(&mut self, id: SessionId) -> Plan {
        let revision = if id == self.user {
            self.user_revision
        } else {
            self.visitor_revision
        };
        Plan {
            guard: Some(revision),
            ..self.edit()
        }
    }

    pub(crate) fn renewal(&mut self) -> Plan {
        let replaces = match self.world.rng.usize(..2) {
            0 => self.user_secret,
            _ => self.renewed_secret,
        };
        let renew = Some(Renewal {
            issue: self.world.secret(),
            replaces,
            soft: self.world.rng.usize(..3) == 0,
        });
        Plan {
            renew,
            ..Plan::default()
        }
    }

    /// Presents the secret that nobody has presented yet.
    pub(crate) fn promotion(&self) -> Plan {
        Plan {
            promote: Some(self.renewed_secret),
            touch: true,
            ..Plan::default()
        }
    }

    /// A sign-in under one of the fixture's tickets.
    pub(crate) fn sign_in(&mut self, id: SessionId, limit: Option<SignInLimit>) -> Call {
        let ticket = self.ticket();
        self.sign_in_under(ticket, id, limit)
    }

    pub(crate) fn sign_in_under(
        &mut self,
        ticket: Ticket,
        id: SessionId,
        limit: Option<SignInLimit>,
    ) -> Call {
        let predecessor = self
            .world
            .one_of(&[None, None, Some(self.user), Some(self.visitor)]);
        let draft = self.draft(predecessor);
        Call::SignIn {
            ticket,
            id,
            draft,
            limit,
        }
    }

    pub(crate) fn ticket(&mut self) -> Ticket {
        self.world.one_of(&self.tickets)
    }

    /// An id for a sign-in.
    pub(crate) fn fresh_id(&mut self) -> SessionId {
        let id = self.world.id(Some(&self.subject));
        self.spare.push(id);
        id
    }

    pub(crate) fn limit(&mut self, policy: LimitPolicy) -> Option<SignInLimit> {
        let max = NonZeroUsize::new(1 + self.world.rng.usize(..3))?;
        Some(SignInLimit { max, policy })
    }

    /// Looks at everything, one call after another: the end that every history must lead to.
    pub(crate) async fn look(
        &self,
        store: &dyn SessionStore,
        clock: Option<&ManualClock>,
        recorder: &Recorder,
    ) {
        let ids = [self.user, self.visitor, self.free]
            .into_iter()
            .chain(self.spare.iter().copied());
        for id in ids {
            let freshness = Freshness::Source;
            recorder
                .perform(0, Call::Load { id, freshness }, store, clock)
                .await;
        }
        let subject = self.subject.clone();
        recorder
            .perform(0, Call::SessionsOf { subject }, store, clock)
            .await;
    }

    /// Leaves as little as can be on a server that others use. Nothing is recorded of it.
    pub(crate) async fn clear(&self, store: &dyn SessionStore, clock: Option<&ManualClock>) {
        let subject = self.subject.clone();
        let except = None;
        Call::Revoke { subject, except }.perform(store, clock).await;
        for id in [self.visitor, self.free] {
            let remember = Remember::Id;
            Call::Delete { id, remember }.perform(store, clock).await;
        }
    }
}

fn lasting(world: &mut World, predecessor: Option<SessionId>) -> Draft {
    let timeouts = Timeouts::new(IDLE * 10).with_idle(IDLE);
    let entries = world.entries();
    Draft::new(world.secret(), timeouts, entries, predecessor)
}
