//! Clause 1: nothing overwrites a record.

use session_core::Timeouts;
use session_core::store::record::{SecretState, SecretVerdict};
use session_core::store::{
    Consistency, CreateOutcome, ErrorKind, Freshness, NewRecord, REMEMBERED, Remember, SessionId,
    Shard, SignInOutcome, Subject,
};

use super::limit::end_oldest;
use crate::case::Case;
use crate::context::{Context, fresh_id, fresh_secret, fresh_subject};
use crate::expect::{ExpectAdmission, ExpectCreation, ExpectLoaded, ExpectRefusal};
use crate::sample::{json, millis, mins, name, new_record, secs, together};

pub(super) fn cases() -> Vec<Case> {
    cases![
        /// Creates a session, then loads it.
        clause_01_create_makes_a_live_anonymous_session,
        /// Signs in, then loads and lists the session.
        clause_01_sign_in_makes_a_live_session_of_its_subject,
        /// Calls `create` with the id of a live session.
        clause_01_create_never_overwrites_a_live_session,
        /// Calls `sign_in` with the id of a live session.
        clause_01_sign_in_never_overwrites_a_live_session,
        /// Calls `sign_in` with a taken id under a limit of one, then loads the older session.
        clause_01_a_sign_in_on_a_taken_id_ends_nothing,
        /// 32 tasks call `create` with the same id at once.
        clause_01_of_concurrent_creates_on_one_id_exactly_one_wins: OneNode,
        /// 24 tasks call `create` or `sign_in` with the same id at once.
        clause_01_of_concurrent_sign_ins_and_creates_on_one_id_exactly_one_wins: OneNode,
        /// Deletes, evicts and revokes sessions, then uses their ids for new ones.
        clause_01_an_ended_id_is_refused: OneLimit,
        /// Ends sessions, then uses their ids again 59.999 s and 60 s later.
        clause_01_an_ended_id_is_refused_for_60_s: Clock + OneLimit,
        /// Ends sessions that had 2 s to live, then uses their ids again 59.999 s later.
        clause_01_an_ended_id_is_refused_for_60_s_past_its_own_deadline_too: Clock + OneLimit,
        /// Calls `sign_in` with ids in other shards than the subject's.
        clause_01_sign_in_refuses_an_id_outside_its_subjects_shard,
    ]
}

async fn clause_01_create_makes_a_live_anonymous_session(given: Context) {
    let id = fresh_id();
    let secret = fresh_secret();
    let timeouts = Timeouts::new(mins(300))
        .with_idle(mins(7))
        .with_renewal(mins(3));
    let new = NewRecord::new(secret, timeouts).with_entries([(name("cart"), json("[1, 2]"))]);
    let record = given.create(id, &new).await.created();

    expect_eq!(given.load(id).await.live(), record);
    let header = record.header();
    expect_eq!(header.revision, new.revision());
    expect_eq!(header.last_seen_at, header.created_at);
    expect_eq!(header.deadline, header.created_at + mins(300));
    expect_eq!(header.idle, Some(mins(7)));
    expect_eq!(header.renewal, Some(mins(3)));
    expect_eq!(header.owner, None);
    expect_eq!(header.predecessor, None);
    expect_eq!(record.authenticated_at(), None);
    expect_eq!(record.entries().collect::<Vec<_>>(), [("cart", "[1, 2]")]);
    expect_eq!(
        record.judge(&secret, record.created_at()),
        SecretVerdict::Accepted(SecretState::Current)
    );
}

async fn clause_01_sign_in_makes_a_live_session_of_its_subject(given: Context) {
    let subject = fresh_subject();
    let predecessor = fresh_id();
    let id = given.id_of(&subject);
    let secret = fresh_secret();
    let timeouts = Timeouts::new(mins(300)).without_idle().without_renewal();
    let new = NewRecord::new(secret, timeouts)
        .with_entries([(name("cart"), json("[1, 2]"))])
        .with_predecessor(Some(predecessor));

    let ticket = given.ticket(&subject).await;
    expect_eq!(ticket.subject(), &subject);
    expect_eq!(ticket.attempt(), 1);

    let record = given
        .store()
        .sign_in(&ticket, id, &new, None)
        .await
        .admitted_alone();

    expect_eq!(given.load(id).await.live(), record);
    expect_eq!(given.listed(&subject).await, [id]);
    let header = record.header();
    expect_eq!(header.revision, new.revision());
    expect_eq!(header.deadline, header.created_at + mins(300));
    expect_eq!(header.idle, None);
    expect_eq!(header.renewal, None);
    expect_eq!(header.predecessor, Some(predecessor));

    let owner = header.owner.unwrap();
    expect_eq!(owner.subject, subject);
    expect_eq!((owner.nonce, owner.attempt), (ticket.nonce(), 1));
    expect_eq!(record.authenticated_at(), Some(record.created_at()));
    expect_eq!(record.get("cart"), Some("[1, 2]"));
    expect_eq!(
        record.judge(&secret, record.created_at()),
        SecretVerdict::Accepted(SecretState::Unpresented)
    );
}

async fn clause_01_create_never_overwrites_a_live_session(given: Context) {
    let visitor = given.visitor().await;
    let (_, user) = given.some_user().await;

    for session in [visitor, user] {
        given.create(session.id, &new_record()).await.exists();
        expect_eq!(given.load(session.id).await.live(), session.record);
    }
}

async fn clause_01_sign_in_never_overwrites_a_live_session(given: Context) {
    let (subject, user) = given.some_user().await;
    let ticket = given.ticket(&subject).await;
    given.sign_in(&ticket, user.id, None).await.exists();
    expect_eq!(given.load(user.id).await.live(), user.record);

    let taken = given.id_of(&subject);
    let visitor = given.create(taken, &new_record()).await.created();
    given.sign_in(&ticket, taken, None).await.exists();
    expect_eq!(given.load(taken).await.live(), visitor);
    expect_eq!(given.listed(&subject).await, [user.id]);
}

async fn clause_01_a_sign_in_on_a_taken_id_ends_nothing(given: Context) {
    let (subject, user) = given.some_user().await;
    let taken = given.id_of(&subject);
    given.create(taken, &new_record()).await.created();

    let ticket = given.ticket(&subject).await;
    given.sign_in(&ticket, taken, end_oldest(1)).await.exists();
    expect_eq!(given.load(user.id).await.live(), user.record);
}

async fn clause_01_of_concurrent_creates_on_one_id_exactly_one_wins(given: Context) {
    for _ in 0..8 {
        let id = fresh_id();

        let answers = together(32, |index| {
            let store = given.handle(index);
            async move { store.create(id, &new_record()).await.unwrap() }
        })
        .await;

        let created: Vec<_> = answers
            .into_iter()
            .filter_map(|creation| match creation {
                CreateOutcome::Created(record) => Some(record),
                CreateOutcome::Exists => None,
            })
            .collect();
        expect_eq!(created.len(), 1, "exactly one create wins");
        expect_eq!(given.load(id).await.live(), created[0]);
    }
}

async fn clause_01_of_concurrent_sign_ins_and_creates_on_one_id_exactly_one_wins(given: Context) {
    for _ in 0..8 {
        let subject = fresh_subject();
        let id = given.id_of(&subject);

        let won = together(24, |index| {
            let store = given.handle(index);
            let subject = subject.clone();
            async move {
                if index % 3 == 0 {
                    match store.create(id, &new_record()).await.unwrap() {
                        CreateOutcome::Created(record) => Some(record),
                        CreateOutcome::Exists => None,
                    }
                } else {
                    let ticket = store.ticket(&subject).await.unwrap();
                    match store
                        .sign_in(&ticket, id, &new_record(), None)
                        .await
                        .unwrap()
                    {
                        SignInOutcome::Admitted { record, .. } => Some(record),
                        SignInOutcome::Exists => None,
                        other => panic!(
                            "unexpected outcome of concurrent sign-ins with one id: {other:?}"
                        ),
                    }
                }
            }
        })
        .await;

        let won: Vec<_> = won.into_iter().flatten().collect();
        expect_eq!(won.len(), 1, "exactly one call wins");
        expect_eq!(given.load(id).await.live(), won[0]);

        let expected: &[SessionId] = if won[0].subject().is_some() {
            &[id]
        } else {
            &[]
        };
        expect_eq!(given.listed(&subject).await, expected);
    }
}

/// Sessions that ended, each in another way, and the subject in whose shard they are.
async fn ended_in_every_way(given: &Context, timeouts: Timeouts) -> (Subject, Vec<SessionId>) {
    let subject = fresh_subject();
    let store = given.store();

    let deleted = given.user_for(&subject, timeouts).await.id;
    expect_eq!(store.delete(deleted, Remember::Id).await.unwrap(), true);

    let visitor = given.id_of(&subject);
    let new = NewRecord::new(fresh_secret(), timeouts);
    store.create(visitor, &new).await.created();
    expect_eq!(store.delete(visitor, Remember::Id).await.unwrap(), true);

    let evicted = given.user_for(&subject, timeouts).await.id;
    let ticket = given.ticket(&subject).await;
    let revoked = given.id_of(&subject);
    let (_, ended) = store
        .sign_in(&ticket, revoked, &new, end_oldest(1))
        .await
        .admitted();
    expect_eq!(ended, [evicted]);

    expect_eq!(store.revoke(&subject, None).await.unwrap(), [revoked]);
    (subject, vec![deleted, visitor, evicted, revoked])
}

async fn are_refused(given: &Context, subject: &Subject, ids: &[SessionId]) {
    let ticket = given.ticket(subject).await;
    for id in ids {
        given.create(*id, &new_record()).await.exists();
        given.sign_in(&ticket, *id, None).await.exists();
        given.load(*id).await.ended();
    }
    expect_eq!(given.listed(subject).await, []);
}

async fn clause_01_an_ended_id_is_refused(given: Context) {
    let (subject, ids) = ended_in_every_way(&given, Timeouts::default()).await;
    are_refused(&given, &subject, &ids).await;
}

async fn clause_01_an_ended_id_is_refused_for_60_s(given: Context) {
    let (subject, ids) = ended_in_every_way(&given, Timeouts::default()).await;

    given.advance(REMEMBERED - millis(1));
    are_refused(&given, &subject, &ids).await;

    given.advance(millis(1));
    for id in ids {
        given.load(id).await.absent();
        // Nodes of a cluster keep a tombstone until all have received it, which may take longer.
        if given.consistency == Consistency::Linearizable {
            given.create(id, &new_record()).await.created();
        }
    }
}

async fn clause_01_an_ended_id_is_refused_for_60_s_past_its_own_deadline_too(given: Context) {
    let short = Timeouts::new(secs(2)).with_idle(secs(1));
    let (subject, ids) = ended_in_every_way(&given, short).await;

    given.advance(REMEMBERED - millis(1));
    are_refused(&given, &subject, &ids).await;
}

async fn clause_01_sign_in_refuses_an_id_outside_its_subjects_shard(given: Context) {
    let (subject, user) = given.some_user().await;
    let own = user.id.shard().number();
    let ticket = given.ticket(&subject).await;

    for number in [own ^ 1, own ^ 0x8000, !own] {
        let id = SessionId::generate(Shard::new(number));
        given
            .sign_in(&ticket, id, end_oldest(1))
            .await
            .refused(ErrorKind::Config);
        given.store().load(id, Freshness::Source).await.absent();
    }

    expect_eq!(given.listed(&subject).await, [user.id]);
}
