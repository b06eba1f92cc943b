//! The sign-ins of several users share a statement, and each keeps its own fence and limit.

use futures_util::future::{join_all, try_join_all};
use session_core::store::batch::Batching;
use session_core::store::{SessionId, SessionStore, SignInLimit, SignInOutcome, Subject, Ticket};
use session_core::{LimitPolicy, ManualClock};
use sqlx::Executor as _;
use store_postgres::{PostgresStore, sqlx};
use test_servers::{Pooler, PostgresServer};
use test_support::postgres::Schema;
use test_support::sessions::{end_oldest, fresh_subject, live, new_record, user};

/// The number of live sessions that the largest commit has written.
const LARGEST_COMMIT: &str = "SELECT count(*) FROM {}.session_records WHERE ended_at IS NULL
    GROUP BY xmin::text ORDER BY 1 DESC";

/// A store with one batch under way besides the first sign-in. Its clock stands still, because a
/// sign-in that is held up for long would be sent again with a later time.
async fn narrow(schema: &Schema) -> PostgresStore {
    let builder = schema.builder().clock(ManualClock::default());
    builder.migrate().await.unwrap();
    let batching = Batching {
        in_flight: 1,
        ..Batching::default()
    };
    builder.batching(batching).connect().await.unwrap()
}

async fn sign_in(
    store: &PostgresStore,
    ticket: &Ticket,
    limit: Option<SignInLimit>,
) -> SignInOutcome {
    let id = SessionId::generate(store.facts().sharding.shard_of(ticket.subject()));
    let record = new_record();
    store.sign_in(ticket, id, &record, limit).await.unwrap()
}

const fn is_admitted(outcome: &SignInOutcome) -> bool {
    matches!(outcome, SignInOutcome::Admitted { .. })
}

async fn new_tickets(store: &PostgresStore, number: usize) -> Vec<Ticket> {
    join_all((0..number).map(async |_| store.ticket(&fresh_subject()).await.unwrap())).await
}

/// Locks the table while the sign-ins begin, so that all but the first share a batch.
async fn in_one_batch<T>(schema: &Schema, sign_ins: impl Future<Output = T>) -> T {
    let lock = "LOCK TABLE {}.session_records IN EXCLUSIVE MODE";
    let mut gate = schema.begin(lock).await;
    let open = async {
        schema.until_waiting(2).await;
        gate.execute("ROLLBACK").await.unwrap();
    };
    tokio::join!(sign_ins, open).0
}

#[tokio::test]
async fn concurrent_sign_ins_share_a_commit_and_do_not_wait_for_a_locked_user() {
    for limit in [None, end_oldest(100)] {
        let schema = Schema::new();
        let store = narrow(&schema).await;
        let tickets = new_tickets(&store, 17).await;
        let [first, with_row, with_name, others @ ..] = &tickets[..] else {
            unreachable!()
        };
        let admit =
            async |ticket, limit| assert!(is_admitted(&sign_in(&store, ticket, limit).await));

        let mut holder = schema.holder(user(&store, with_row.subject()).await).await;
        let lock = format!(
            "SELECT pg_advisory_xact_lock(
                hashtextextended('{}', '{{}}.session_records'::regclass::oid::bigint)
            );
            SAVEPOINT gate; LOCK TABLE {{}}.session_records IN EXCLUSIVE MODE",
            with_name.subject().as_str()
        );
        let lock = sqlx::raw_sql(schema.sql(&lock));
        holder.execute(lock).await.unwrap();

        let others = async {
            let open_gate = async {
                // The first sign-in, and the batch.
                schema.until_waiting(2).await;
                holder.execute("ROLLBACK TO gate").await.unwrap();
            };
            let admitted = join_all(others.iter().map(|ticket| admit(ticket, limit)));
            tokio::join!(biased; admitted, open_gate);

            // The two whose users are locked.
            schema.until_waiting(2).await;
            holder.execute("ROLLBACK").await.unwrap();
        };
        tokio::join!(
            biased;
            admit(first, limit),
            admit(with_row, end_oldest(100)),
            admit(with_name, limit),
            others
        );

        assert_eq!(schema.value::<i64>(LARGEST_COMMIT).await, 14);
    }
}

#[tokio::test]
async fn a_batch_has_at_most_sixteen_sign_ins() {
    let schema = Schema::new();
    let store = narrow(&schema).await;
    let tickets = new_tickets(&store, 40).await;

    let sign_ins = tickets.iter().map(|ticket| sign_in(&store, ticket, None));
    in_one_batch(&schema, join_all(sign_ins)).await;
    assert_eq!(schema.value::<i64>(LARGEST_COMMIT).await, 16);
}

#[tokio::test]
async fn a_sign_out_everywhere_stops_its_own_sign_ins_in_a_batch_and_no_others() {
    for limit in [None, end_oldest(100)] {
        let schema = Schema::new();
        let store = narrow(&schema).await;
        let mut tickets = new_tickets(&store, 16).await;

        // Of three users, one has an outdated ticket, and one has a newer one.
        for users in tickets[1..].chunks_mut(3) {
            for ticket in &users[..2] {
                store.revoke(ticket.subject(), None).await.unwrap();
            }
            users[1] = store.ticket(users[1].subject()).await.unwrap();
        }

        let sign_ins = tickets.iter().map(|ticket| sign_in(&store, ticket, limit));
        let outcomes = in_one_batch(&schema, join_all(sign_ins)).await;

        for (at, (ticket, outcome)) in tickets.iter().zip(outcomes).enumerate() {
            let is_outdated = at % 3 == 1;
            assert_eq!(matches!(outcome, SignInOutcome::Revoked), is_outdated);
            let sessions = store.sessions_of(ticket.subject()).await.unwrap();
            assert_eq!(sessions.len(), usize::from(!is_outdated));
        }
        assert_eq!(schema.value::<i64>(LARGEST_COMMIT).await, 10);
    }
}

#[tokio::test]
async fn concurrent_tickets_each_have_the_fence_of_their_own_user() {
    let schema = Schema::new();
    let store = narrow(&schema).await;
    let names = ["a", "A", "a ", "NULL", "{\"a\",b}", "\\", "é", "a"];
    let names = names.map(|name| Subject::new(name).unwrap());

    for revoked in &names {
        let before = store.ticket(revoked).await.unwrap();
        store.revoke(revoked, None).await.unwrap();
        let after = store.ticket(revoked).await.unwrap();
        assert_ne!(before.fence(), after.fence(), "{revoked}");

        let together = join_all(names.iter().map(|name| store.ticket(name))).await;
        for (name, ticket) in names.iter().zip(together) {
            let alone = store.ticket(name).await.unwrap();
            assert_eq!(ticket.unwrap().fence(), alone.fence(), "{name}");
        }
    }
}

/// Some fences change after they were read, so those sign-ins miss.
#[tokio::test]
async fn a_sign_in_that_misses_evicts_nobody() {
    let schema = Schema::new();
    let store = narrow(&schema).await;
    let tickets = new_tickets(&store, 17).await;
    let earlier = join_all(tickets.iter().map(|ticket| user(&store, ticket.subject()))).await;

    // Every other user signs out everywhere but here, after the lists and before the inserts.
    let revokes: String = tickets
        .iter()
        .skip(1)
        .step_by(2)
        .map(|ticket| {
            format!(
                "INSERT INTO {{}}.session_fences VALUES (1, '{}');",
                ticket.subject()
            )
        })
        .collect();
    let lock = format!("{revokes} LOCK TABLE {{}}.session_records IN EXCLUSIVE MODE");
    let mut gate = schema.begin(&lock).await;
    let open = async {
        schema.until_waiting(2).await;
        // A list takes its turn behind those of the sign-ins.
        store.sessions_of(&fresh_subject()).await.unwrap();
        gate.execute("COMMIT").await.unwrap();
    };

    let limit = end_oldest(1);
    let sign_ins = join_all(tickets.iter().map(|ticket| sign_in(&store, ticket, limit)));
    let (outcomes, ()) = tokio::join!(sign_ins, open);

    for (at, (outcome, id)) in outcomes.iter().zip(earlier).enumerate() {
        let is_revoked = at % 2 == 1;
        assert_eq!(is_admitted(outcome), !is_revoked);
        assert_eq!(live(&store, id).await.is_some(), is_revoked);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_batches_of_several_servers_keep_the_limit() {
    let server = PostgresServer::start(&["fsync=off"]);
    let pooler = Pooler::start(
        server.port(),
        &["pool_mode = session", "default_pool_size = 50"],
    );
    let schema = Schema::on(server.url());
    schema.builder().migrate().await.unwrap();
    let mut servers = Vec::new();
    for url in [server.url(), server.url(), pooler.url(), pooler.url()] {
        servers.push(schema.builder_at(url).connect().await.unwrap());
    }

    // With a slow clock, a server can commit between the start of another's statement and its lock.
    let slow = "CREATE OR REPLACE FUNCTION {}.session_now(test_clock bigint) RETURNS bigint
        LANGUAGE sql AS $$
            SELECT (extract(epoch FROM clock_timestamp()) * 1000)::bigint
            FROM pg_sleep(random() / 500)
        $$";
    schema.run(slow).await;

    // An eviction would hide an earlier excess.
    let policy = LimitPolicy::Refuse;
    let limit = end_oldest(3).map(|limit| SignInLimit { policy, ..limit });

    for _ in 0..3 {
        let users: Vec<_> = (0..20).map(|_| fresh_subject()).collect();
        let earlier = users.iter().flat_map(|name| [name; 2]);
        join_all(earlier.map(|name| user(&servers[0], name))).await;

        let racing = servers.iter().cloned().enumerate().map(|(at, store)| {
            let mut users = users.clone();
            users.rotate_left(5 * at);
            tokio::spawn(async move {
                let store = &store;
                let sign_ins = users.iter().map(|name| async move {
                    let ticket = store.ticket(name).await.unwrap();
                    sign_in(store, &ticket, limit).await
                });
                join_all(sign_ins).await;
            })
        });
        try_join_all(racing).await.unwrap();

        for name in &users {
            assert_eq!(servers[0].sessions_of(name).await.unwrap().len(), 3);
        }
    }
}
