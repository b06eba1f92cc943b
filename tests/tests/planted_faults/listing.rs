//! Faults in what is listed of a subject's sessions: clause 10.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use async_trait::async_trait;
use parking_lot::Mutex;
use session_core::store::{
    NewRecord, Record, Remember, SessionId, SessionStore, SignInLimit, SignInOutcome, StoreError,
    Subject, Ticket,
};
use test_histories::ReferenceStore;
use test_intercept::Interceptor;

use crate::fault::{listed, live, pause, suite};
use crate::{Planted, caught};

pub(crate) fn planted() -> Vec<Planted> {
    vec![
        caught(
            "ListsTheShard",
            || suite(ListsBy(lists_the_shard)),
            &[
                "clause_10_every_live_session_of_the_subject_is_listed_and_no_other",
                "clause_11_a_limit_concerns_its_subject_only",
                "clause_12_revoking_ends_every_session_of_the_subject_and_no_other",
            ],
        ),
        caught(
            "ListsEverybody",
            || suite(ListsBy(|sound, _| live(sound, |it| it.subject().is_some()))),
            &["clause_10_every_live_session_of_the_subject_is_listed_and_no_other"],
        ),
        caught(
            "ListsTheShard",
            || {
                suite(ListsBy(|sound, subject| {
                    let shard = sound.facts().sharding.shard_of(subject);
                    let mut listed = live(sound, |_| true);
                    listed.retain(|(id, _)| id.shard() == shard);
                    listed
                }))
            },
            &["clause_10_an_anonymous_session_is_never_listed"],
        ),
        caught(
            "ListsAHundred",
            || {
                suite(ListsBy(|sound, subject| {
                    let mut listed = of(sound, subject);
                    listed.truncate(100);
                    listed
                }))
            },
            &["clause_10_three_hundred_sessions_are_all_listed"],
        ),
        caught(
            "ListsWithoutEntries",
            || {
                suite(ListsBy(|sound, subject| {
                    let mut listed = of(sound, subject);
                    for (_, record) in &mut listed {
                        let bare = Record::from_entries(&record.header(), &[]);
                        *record = bare.unwrap_or_else(|_| record.clone());
                    }
                    listed
                }))
            },
            &[
                "clause_10_what_is_listed_is_the_summary_of_what_load_reads",
                "people_of_the_staff_act_as_a_user_until_they_go_back_or_are_signed_out",
                "people_are_signed_out_by_their_provider_where_it_says_so",
            ],
        ),
        caught(
            "ListsWholeSessions",
            || suite(ListsBy(of)),
            &[
                "clause_10_what_is_listed_is_the_summary_of_what_load_reads",
                "clause_10_a_list_has_no_entries_of_the_application_however_large",
            ],
        ),
        caught(
            "ListsWhatABeginningShows",
            || {
                suite(ListsBy(|sound, subject| {
                    let mut listed = of(sound, subject);
                    listed.retain_mut(|(_, record)| {
                        let bytes = record.as_bytes();
                        let beginning = bytes.get(..16 << 10).unwrap_or(bytes);
                        let summary = Record::summary_of(beginning).ok().flatten();
                        summary.is_some_and(|summary| {
                            *record = summary;
                            true
                        })
                    });
                    listed
                }))
            },
            &["clause_10_a_list_has_no_entries_of_the_application_however_large"],
        ),
        caught(
            "ListsWhatEnded",
            || suite(ListsWhatEnded::default()),
            &[
                "clause_10_what_ended_is_listed_no_more",
                "clause_10_a_session_is_not_listed_once_its_end_has_returned",
            ],
        ),
        caught(
            "ListsInTheBackground",
            || suite(ListsInTheBackground::default()),
            &["clause_10_a_session_is_listed_once_its_sign_in_has_returned"],
        ),
        caught(
            "ListsAnIdOnce",
            || suite(ListsAnIdOnce::default()),
            &["clause_10_a_session_under_the_id_of_one_that_expired_is_listed"],
        ),
        caught(
            "RebuildsTheList",
            || suite(RebuildsTheList::default()),
            &["clause_10_a_session_that_lives_throughout_is_in_every_list"],
        ),
    ]
}

/// The whole sessions of a subject.
fn of(sound: &ReferenceStore, subject: &Subject) -> Vec<(SessionId, Record)> {
    live(sound, |record| record.subject() == Some(subject.as_str()))
}

/// Lists by another rule.
#[derive(Clone, Debug)]
pub(crate) struct ListsBy(pub(crate) fn(&ReferenceStore, &Subject) -> Vec<(SessionId, Record)>);

#[async_trait]
impl Interceptor<ReferenceStore> for ListsBy {
    async fn sessions_of(
        &self,
        sound: &ReferenceStore,
        subject: &Subject,
    ) -> Result<Vec<(SessionId, Record)>, StoreError> {
        Ok((self.0)(sound, subject))
    }
}

type Sessions = HashMap<SessionId, Record>;

#[derive(Clone, Debug, Default)]
struct ListsWhatEnded(Arc<Mutex<Sessions>>);

#[async_trait]
impl Interceptor<ReferenceStore> for ListsWhatEnded {
    async fn sign_in(
        &self,
        sound: &ReferenceStore,
        ticket: &Ticket,
        id: SessionId,
        new: &NewRecord,
        limit: Option<SignInLimit>,
    ) -> Result<SignInOutcome, StoreError> {
        let admission = sound.sign_in(ticket, id, new, limit).await;
        if let Ok(SignInOutcome::Admitted { record, .. }) = &admission {
            self.0.lock().insert(id, record.clone());
        }
        admission
    }

    async fn sessions_of(
        &self,
        _: &ReferenceStore,
        subject: &Subject,
    ) -> Result<Vec<(SessionId, Record)>, StoreError> {
        let all = self.0.lock();
        let theirs = all
            .iter()
            .filter(|(_, record)| record.subject() == Some(subject.as_str()));
        Ok(theirs.map(|(id, record)| (*id, record.clone())).collect())
    }
}

#[derive(Clone, Debug, Default)]
struct ListsInTheBackground(Arc<Mutex<HashSet<SessionId>>>);

#[async_trait]
impl Interceptor<ReferenceStore> for ListsInTheBackground {
    async fn sign_in(
        &self,
        sound: &ReferenceStore,
        ticket: &Ticket,
        id: SessionId,
        new: &NewRecord,
        limit: Option<SignInLimit>,
    ) -> Result<SignInOutcome, StoreError> {
        let admission = sound.sign_in(ticket, id, new, limit).await;
        let listed = Arc::clone(&self.0);
        tokio::spawn(async move {
            for _ in 0..8 {
                pause().await;
            }
            listed.lock().insert(id);
        });
        admission
    }

    async fn sessions_of(
        &self,
        sound: &ReferenceStore,
        subject: &Subject,
    ) -> Result<Vec<(SessionId, Record)>, StoreError> {
        listed(sound, subject, |id| self.0.lock().contains(id)).await
    }
}

/// Unlists an expired id only after a session has it again.
#[derive(Clone, Debug, Default)]
struct ListsAnIdOnce(Arc<Mutex<HashMap<SessionId, usize>>>);

#[async_trait]
impl Interceptor<ReferenceStore> for ListsAnIdOnce {
    async fn sign_in(
        &self,
        sound: &ReferenceStore,
        ticket: &Ticket,
        id: SessionId,
        new: &NewRecord,
        limit: Option<SignInLimit>,
    ) -> Result<SignInOutcome, StoreError> {
        *self.0.lock().entry(id).or_default() += 1;
        sound.sign_in(ticket, id, new, limit).await
    }

    async fn sessions_of(
        &self,
        sound: &ReferenceStore,
        subject: &Subject,
    ) -> Result<Vec<(SessionId, Record)>, StoreError> {
        listed(sound, subject, |id| {
            self.0.lock().get(id).is_none_or(|times| *times < 2)
        })
        .await
    }
}

/// Empties a subject's list, and fills it again, whenever a session ends.
#[derive(Clone, Debug, Default)]
struct RebuildsTheList(Arc<Mutex<usize>>);

#[async_trait]
impl Interceptor<ReferenceStore> for RebuildsTheList {
    async fn delete(
        &self,
        sound: &ReferenceStore,
        id: SessionId,
        remember: Remember,
    ) -> Result<bool, StoreError> {
        *self.0.lock() += 1;
        pause().await;
        *self.0.lock() -= 1;
        sound.delete(id, remember).await
    }

    async fn sessions_of(
        &self,
        sound: &ReferenceStore,
        subject: &Subject,
    ) -> Result<Vec<(SessionId, Record)>, StoreError> {
        let is_whole = *self.0.lock() == 0;
        let sessions = sound.sessions_of(subject).await?;
        Ok(if is_whole { sessions } else { Vec::new() })
    }
}

/// Takes all signed-in sessions in the subject's shard for the subject's.
fn lists_the_shard(sound: &ReferenceStore, subject: &Subject) -> Vec<(SessionId, Record)> {
    let shard = sound.facts().sharding.shard_of(subject);
    let mut sessions = live(sound, |record| record.subject().is_some());
    sessions.retain(|(id, _)| id.shard() == shard);
    sessions
}
