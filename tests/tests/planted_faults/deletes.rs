//! Faults in how sessions are deleted: clause 13.

use std::time::Duration;

use async_trait::async_trait;
use session_core::store::{
    Ended, NewRecord, Record, Remember, SessionId, SessionStore, SignInLimit, SignInOutcome,
    StoreError, Subject, Ticket, Timestamp,
};
use test_histories::ReferenceStore;
use test_intercept::Interceptor;

use crate::fault::{pause, suite};
use crate::{Planted, caught};

pub(crate) fn planted() -> Vec<Planted> {
    vec![
        caught(
            "DeleteAlwaysSaysYes",
            || suite(DeletesIf(|_, _| true, true)),
            &[
                "clause_13_delete_ends_once_and_says_so",
                "clause_13_delete_many_ends_each_session_once_and_says_which",
            ],
        ),
        caught(
            "DeleteNeedsAnIdleTimeout",
            || suite(DeletesIf(|record, _| record.header().idle.is_some(), false)),
            &["clause_13_delete_works_whatever_the_limits_in_time"],
        ),
        caught(
            "DeleteNeedsAnUnchangedSession",
            || suite(DeletesIf(|record, _| record.slots().count() == 1, false)),
            &["clause_13_delete_works_on_a_session_never_touched_and_on_one_much_used"],
        ),
        caught(
            "DeletesNothingWithAPredecessor",
            || suite(DeletesIf(|record, _| record.predecessor().is_none(), false)),
            &["clause_13_delete_works_on_a_session_never_touched_and_on_one_much_used"],
        ),
        caught(
            "DeletesOnlyWhatIsSmall",
            || {
                suite(DeletesIf(
                    |record, _| record.as_bytes().len() < 1 << 20,
                    false,
                ))
            },
            &["clause_13_delete_works_on_a_huge_session"],
        ),
        caught(
            "DeletesNothingAboutToExpire",
            || {
                suite(DeletesIf(
                    |record, now| record.expires_at().since(now) >= Duration::from_secs(1),
                    false,
                ))
            },
            &["clause_13_delete_works_a_millisecond_before_the_expiry"],
        ),
        caught(
            "DeletesTheExpired",
            || suite(DeletesTheExpired),
            &["clause_13_delete_of_an_expired_session_ends_nothing"],
        ),
        caught(
            "ChecksThenDeletes",
            || suite(ChecksThenDeletes),
            &["clause_13_of_concurrent_deletes_exactly_one_ends_the_session"],
        ),
        caught(
            "DeletesRememberSecretsAnyway",
            || suite(RemembersOfDeletes(Remember::Secrets)),
            &["clause_13_delete_leaves_the_id_behind_and_the_secrets_only_if_told_to"],
        ),
        caught(
            "DeletesDropSecretsAnyway",
            || suite(RemembersOfDeletes(Remember::Id)),
            &["clause_13_delete_leaves_the_id_behind_and_the_secrets_only_if_told_to"],
        ),
        caught(
            "RevokesRememberSecrets",
            || suite(RemembersWhoWasSignedOut { at_revokes: true }),
            &["clause_13_a_revoke_and_a_limit_leave_nothing_but_the_id_behind"],
        ),
        caught(
            "LimitsRememberSecrets",
            || suite(RemembersWhoWasSignedOut { at_revokes: false }),
            &["clause_13_a_revoke_and_a_limit_leave_nothing_but_the_id_behind"],
        ),
    ]
}

/// Deletes only some sessions, and says otherwise what it did.
#[derive(Clone, Debug)]
struct DeletesIf(fn(&Record, Timestamp) -> bool, bool);

#[async_trait]
impl Interceptor<ReferenceStore> for DeletesIf {
    async fn delete(
        &self,
        sound: &ReferenceStore,
        id: SessionId,
        remember: Remember,
    ) -> Result<bool, StoreError> {
        let record = sound.step(|state, now| state.live(id, now));
        let now = sound.now();
        if record.is_some_and(|record| !(self.0)(&record, now)) {
            return Ok(self.1);
        }
        Ok(sound.delete(id, remember).await? || self.1)
    }
}

#[derive(Clone, Debug)]
struct DeletesTheExpired;

#[async_trait]
impl Interceptor<ReferenceStore> for DeletesTheExpired {
    async fn delete(
        &self,
        sound: &ReferenceStore,
        id: SessionId,
        _: Remember,
    ) -> Result<bool, StoreError> {
        Ok(sound.step(|state, now| {
            let removed = state.sessions.remove(&id);
            let ended = removed.map(|record| Ended::of(&record, now, Remember::Id));
            ended.map(|ended| state.ended.insert(id, ended)).is_some()
        }))
    }
}

#[derive(Clone, Debug)]
struct ChecksThenDeletes;

#[async_trait]
impl Interceptor<ReferenceStore> for ChecksThenDeletes {
    async fn delete(
        &self,
        sound: &ReferenceStore,
        id: SessionId,
        remember: Remember,
    ) -> Result<bool, StoreError> {
        let is_there = sound.step(|state, now| state.live(id, now).is_some());
        pause().await;
        sound.delete(id, remember).await?;
        Ok(is_there)
    }
}

/// Leaves the same tombstone whatever the caller asks for.
#[derive(Clone, Debug)]
struct RemembersOfDeletes(Remember);

#[async_trait]
impl Interceptor<ReferenceStore> for RemembersOfDeletes {
    async fn delete(
        &self,
        sound: &ReferenceStore,
        id: SessionId,
        _: Remember,
    ) -> Result<bool, StoreError> {
        sound.delete(id, self.0).await
    }
}

/// Remembers the secrets of those who did not sign out themselves.
#[derive(Clone, Debug)]
struct RemembersWhoWasSignedOut {
    /// By a revoke, or by a sign-in.
    at_revokes: bool,
}

fn live_of(sound: &ReferenceStore, subject: &Subject) -> Vec<(SessionId, Record)> {
    sound.step(|state, now| state.live_of(subject, now))
}

fn remember(sound: &ReferenceStore, ended: &[SessionId], before: &[(SessionId, Record)]) {
    sound.step(|state, now| {
        for (id, record) in before.iter().filter(|(id, _)| ended.contains(id)) {
            let ended = Ended::of(record, now, Remember::Secrets);
            state.ended.insert(*id, ended);
        }
    });
}

#[async_trait]
impl Interceptor<ReferenceStore> for RemembersWhoWasSignedOut {
    async fn sign_in(
        &self,
        sound: &ReferenceStore,
        ticket: &Ticket,
        id: SessionId,
        new: &NewRecord,
        limit: Option<SignInLimit>,
    ) -> Result<SignInOutcome, StoreError> {
        let before = live_of(sound, ticket.subject());
        let admission = sound.sign_in(ticket, id, new, limit).await;
        if let (false, Ok(SignInOutcome::Admitted { ended, .. })) = (self.at_revokes, &admission) {
            remember(sound, ended, &before);
        }
        admission
    }

    async fn revoke(
        &self,
        sound: &ReferenceStore,
        subject: &Subject,
        except: Option<SessionId>,
    ) -> Result<Vec<SessionId>, StoreError> {
        let before = live_of(sound, subject);
        let ended = sound.revoke(subject, except).await?;
        if self.at_revokes {
            remember(sound, &ended, &before);
        }
        Ok(ended)
    }
}
