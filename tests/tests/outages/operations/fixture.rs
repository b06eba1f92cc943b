//! The fixture of an outage: a store, its server, and the sessions from before the outage.

use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use session_core::adapter::SessionToken;
use session_core::store::SharedStore;
use session_core::store::{
    Applied, ErrorKind, Remember, SignInLimit, StoreError, Subject, Ticket, Timestamp,
};
use session_core::{LimitPolicy, SessionError};
use test_intercept::Intercept;
use test_soak::{
    CallTimeout, Durability, Finding, Findings, Kind, Ledger, Machine, Own, Proxy, Recorded, open,
    prepare,
};
use tokio::time::sleep;

use crate::{GENEROUS, SHORT, opened};

/// A store behind a timeout, which knows the number of calls in doubt.
pub(crate) type Limited = Intercept<SharedStore, CallTimeout>;

/// A server, a proxy in front of it, a store, and the ledger of its calls.
pub(crate) struct Fixture {
    pub(crate) machine: Machine,
    pub(crate) proxy: Proxy,
    pub(crate) store: Recorded,
    pub(crate) ledger: Arc<Mutex<Ledger>>,
    pub(crate) limit: Limited,
    /// The timeout is so short that any call may run into it on a busy machine.
    has_short_timeout: bool,
}

/// The sessions of users when an outage begins: one for each operation.
pub(crate) struct Users {
    pub(crate) writer: Own,
    pub(crate) idler: Own,
    pub(crate) reader: Own,
    pub(crate) leaver: Own,
    saver: Own,
    pub(crate) counter: SessionToken,
    pub(crate) ticket: (Ticket, Timestamp),
    pub(crate) revoked: Subject,
    pub(crate) listed: Subject,
}

/// The refusal of each operation in an outage, if it was refused.
pub(crate) type Outcomes = Vec<(&'static str, Option<Refusal>)>;

/// A failure, as a caller sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Refusal {
    pub(crate) kind: ErrorKind,
    pub(crate) applied: Applied,
}

impl Fixture {
    pub(crate) async fn on(kind: Kind) -> Self {
        Self::with(Machine::start(kind, Durability::Lossless), GENEROUS).await
    }

    /// For outages in which calls time out.
    pub(crate) async fn with_short_timeout(kind: Kind) -> Self {
        Self::with(Machine::start(kind, Durability::Lossless), SHORT).await
    }

    pub(crate) async fn with(machine: Machine, limit: Duration) -> Self {
        prepare(&machine.url()).await.unwrap();
        let proxy = Proxy::start(machine.port()).await;
        let ledger = Arc::new(Mutex::new(Ledger::default()));
        let url = machine.url_at(proxy.port());
        let has_short_timeout = limit <= SHORT;
        let (store, limit) = connected(&url, limit, &ledger).await;
        Self {
            machine,
            proxy,
            store,
            ledger,
            limit,
            has_short_timeout,
        }
    }

    pub(crate) async fn users(&self) -> Users {
        if !self.has_short_timeout {
            return users(&self.store).await;
        }
        // The outage is to meet open connections.
        wait_for_connections(&self.store).await;
        let (generous, _) = connected(&self.machine.url(), GENEROUS, &self.ledger).await;
        users(&generous).await
    }

    /// Every operation, all at the same time.
    pub(crate) async fn every_operation(&self, users: &mut Users) -> Outcomes {
        every_operation(&self.store, users).await
    }

    pub(crate) async fn recovers(&self) {
        if !self.has_short_timeout {
            return recovers(&self.store).await;
        }
        let mut users = self.users().await;
        none_but_unavailable(&self.every_operation(&mut users).await);
    }

    /// Nothing that was acknowledged is missing, nothing that ended lives, nothing hung.
    pub(crate) async fn holds(&self) {
        let findings = audited(&self.ledger, &self.machine.url()).await;
        assert!(findings.broken.is_empty(), "{findings}");
        assert!(findings.acknowledged > 20, "{findings}");
    }

    pub(crate) async fn recovers_without_loss(&self) {
        self.recovers().await;
        self.holds().await;
    }

    /// The server lost what it had acknowledged, and the ledger sees it; nothing else is broken.
    pub(crate) async fn lost(&self) -> (usize, usize) {
        let findings = audited(&self.ledger, &self.machine.url()).await;
        damage(&findings)
    }
}

/// Looks at all sessions and returns the findings of the ledger.
pub(crate) async fn audited(ledger: &Arc<Mutex<Ledger>>, url: &str) -> Findings {
    let store = open(url, GENEROUS).await.unwrap();
    Ledger::audit(ledger, store).await.unwrap();
    ledger.lock().findings()
}

/// The number of losses and of revivals; nothing else may be found.
pub(crate) fn damage(findings: &Findings) -> (usize, usize) {
    let (lost, revived) = (
        findings.count(Finding::Lost),
        findings.count(Finding::Revived),
    );
    assert_eq!(lost + revived, findings.broken.len(), "{findings}");
    (lost, revived)
}

/// Makes the sessions of users while all is well; some have ended already.
pub(crate) async fn users(store: &Recorded) -> Users {
    let name = |name: &str| {
        let own = session_core::SessionId::generate(session_core::store::Shard::random());
        Subject::new(format!("{name} {own}")).unwrap()
    };
    let written = async |number| {
        let mut own = store.create(None).await.unwrap();
        let entries = [("a", Some(number)), ("b", Some(number))];
        assert!(store.write(&mut own, &entries, 0).await.unwrap());
        own
    };
    let gone = written(1).await;
    assert!(store.delete(gone.id(), Remember::Secrets).await.unwrap());
    let (signed_in, revoked, listed) = (name("ticket"), name("revoked"), name("listed"));
    for subject in [&revoked, &listed] {
        for _ in 0..2 {
            let ticket = store.ticket(subject).await.unwrap();
            let own = store.sign_in(&ticket, None).await.unwrap().unwrap();
            if subject == &listed {
                store.revoke(subject, Some(own.id())).await.unwrap();
            }
        }
    }
    let counter = written(2).await.token;
    store.count(&counter).await.unwrap();
    Users {
        writer: written(3).await,
        idler: written(4).await,
        reader: written(5).await,
        leaver: written(6).await,
        // No other call is made on this one meanwhile: the ledger takes what is seen in the order
        // of answers.
        saver: written(7).await,
        counter,
        ticket: store.ticket(&signed_in).await.unwrap(),
        revoked,
        listed,
    }
}

/// Waits until the store works again, as it must by itself; then all operations do.
pub(crate) async fn recovers(store: &Recorded) {
    wait_for_connections(store).await;
    let mut users = users(store).await;
    let outcomes = every_operation(store, &mut users).await;
    refused(&outcomes, &[], ErrorKind::Unavailable);
}

/// Waits until all connections of the store work.
async fn wait_for_connections(store: &Recorded) {
    let nobody = Subject::new("nobody").unwrap();
    let mut in_a_row = 0;
    for attempt in 0.. {
        // Creations go together; each list takes a connection of its own, and there are more of
        // them than connections: a call may come upon one that is gone.
        let creations = join_all((0..12).map(|_| store.create(None)));
        let lists = join_all((0..12).map(|_| store.list(&nobody, None)));
        let (creations, lists) = tokio::join!(creations, lists);
        let created = creations.into_iter().find_map(Result::err);
        match created.or_else(|| lists.into_iter().find_map(Result::err)) {
            None if in_a_row == 2 => break,
            None => in_a_row += 1,
            Some(error) => {
                in_a_row = 0;
                assert_eq!(error.kind(), ErrorKind::Unavailable, "{error:?}");
                assert!(attempt < 400, "{error:?}");
            }
        }
        sleep(Duration::from_millis(50)).await;
    }
}

/// Every operation, all at the same time.
pub(crate) async fn every_operation(store: &Recorded, users: &mut Users) -> Outcomes {
    let max = NonZeroUsize::new(3).unwrap();
    let policy = LimitPolicy::EndOldest;
    let limit = Some(SignInLimit { max, policy });
    let save = users.saver.clone();
    let entries = [("a", Some(100)), ("b", None)];
    let (create, write, touch, load, delete, ticket, sign_in, list, revoke, save, count) = tokio::join!(
        store.create(None),
        store.write(&mut users.writer, &entries, 100),
        store.write(&mut users.idler, &[], 0),
        store.look(users.reader.id()),
        store.delete(users.leaver.id(), Remember::Secrets),
        store.ticket(&users.listed),
        store.sign_in(&users.ticket, limit),
        store.list(&users.listed, None),
        store.revoke(&users.revoked, None),
        store.save(&save, "c", 7),
        store.count(&users.counter),
    );
    vec![
        ("create", refusal(create)),
        ("write", refusal(write)),
        ("touch", refusal(touch)),
        ("load", refusal(load)),
        ("delete", refusal(delete)),
        ("ticket", refusal(ticket)),
        ("sign_in", refusal(sign_in)),
        ("list", refusal(list)),
        ("revoke", refusal(revoke)),
        ("save", refusal_of_session(save)),
        ("count", refusal_of_session(count)),
    ]
}

/// A store whose calls go into a ledger, and how many of them left their outcome unknown.
pub(crate) async fn connected(
    url: &str,
    limit: Duration,
    ledger: &Arc<Mutex<Ledger>>,
) -> (Recorded, Limited) {
    let journal = Ledger::journal(ledger);
    let store = opened(url, limit).await;
    let store = CallTimeout::on(store, limit, GENEROUS, Arc::clone(&journal));
    (Recorded::new(Arc::new(store.clone()), journal), store)
}

fn refusal<T>(answer: Result<T, StoreError>) -> Option<Refusal> {
    answer.err().map(|error| of(&error))
}

fn refusal_of_session<T>(answer: Result<T, SessionError>) -> Option<Refusal> {
    match answer {
        Ok(_) => None,
        Err(SessionError::Store(error)) => Some(of(&error)),
        Err(error) => panic!("{error:?}"),
    }
}

fn of(error: &StoreError) -> Refusal {
    Refusal {
        kind: error.kind(),
        applied: error.applied(),
    }
}

/// All were refused as `Unavailable`.
pub(crate) fn all_unavailable(outcomes: &Outcomes) {
    for (operation, refusal) in outcomes {
        let kind = refusal.map(|refusal| refusal.kind);
        assert_eq!(kind, Some(ErrorKind::Unavailable), "{operation}");
    }
}

/// Each succeeded, or was refused as `Unavailable`.
pub(crate) fn none_but_unavailable(outcomes: &Outcomes) {
    for (operation, refusal) in outcomes {
        let kind = refusal.map_or(ErrorKind::Unavailable, |refusal| refusal.kind);
        assert_eq!(kind, ErrorKind::Unavailable, "{operation}");
    }
}

/// These operations, and no others, were refused in this way, and did nothing.
pub(crate) fn refused(outcomes: &Outcomes, operations: &[&str], kind: ErrorKind) {
    for (operation, refusal) in outcomes {
        let applied = Applied::No;
        let expected = operations
            .contains(operation)
            .then_some(Refusal { kind, applied });
        assert_eq!(*refusal, expected, "{operation}");
    }
}
