//! The application's code runs in the application's context, here that of actix-web.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use actix_web::rt::{self, System};
use session_core::{
    ErrorKind, Event, EventKind, Key, ManualClock, SessionError, Sessions, StoreError,
};
use store_layers::Connecting;
use store_memory::MemoryStore;
use store_redis::RedisStore;
use test_intercept::{Intercept, Script};
use test_servers::{RedisServer, eventually};
use test_support::user::User;
use tokio::sync::mpsc;
use tokio::time::timeout;

use crate::GENEROUS;

tests![
    an_observer_can_spawn_on_its_worker_although_the_store_waits,
    a_refresh_runs_on_its_worker,
    the_cleanup_notifies_observers_within_the_system,
    a_password_is_looked_up_within_the_system,
    a_store_is_opened_within_the_system,
];

/// Runs a test as `#[actix_web::main]` would.
async fn in_main(test: impl AsyncFnOnce() + Send + 'static) {
    let main = || System::new().block_on(async { timeout(GENEROUS, test()).await });
    let thread = std::thread::spawn(main);
    let ended = tokio::task::spawn_blocking(|| thread.join()).await;
    ended.unwrap().unwrap().expect("it does not hang");
}

/// A worker is another such thread.
async fn on_worker(handler: impl Future<Output = ()> + Send + 'static) {
    in_main(async || handler.await).await;
}

async fn sign_in_on_worker(sessions: &Sessions) {
    let sessions = sessions.clone();
    on_worker(async move { drop(User::sign_in(&sessions, "alice").await.unwrap()) }).await;
}

async fn an_observer_can_spawn_on_its_worker_although_the_store_waits() {
    in_main(async || {
        let (report, mut events) = mpsc::unbounded_channel();
        let observer = move |event: &Event| {
            rt::spawn(async {});
            report.send(event.kind).unwrap();
        };
        let store = Intercept::new(MemoryStore::new(), Script::yielding_once());

        sign_in_on_worker(&Sessions::builder(store).observer(observer).build()).await;
        assert_eq!(events.try_recv(), Ok(EventKind::SignedIn));
    })
    .await;
}

async fn a_refresh_runs_on_its_worker() {
    const TOKEN: Key<u32> = Key::new("token");

    in_main(async || {
        let sessions = Sessions::new(Intercept::new(MemoryStore::new(), Script::yielding_once()));
        let user = User::sign_in(&sessions, "alice").await.unwrap();
        let refresh = async |token: u32| {
            assert!(System::is_registered());
            Ok::<_, SessionError>(rt::spawn(async move { token + 1 }).await.unwrap())
        };

        on_worker(async move {
            let session = user.session(&sessions);
            session.insert(TOKEN, &1).await.unwrap();
            let token = session.refresh_once(TOKEN, |_| true, refresh).await;
            assert_eq!(token.unwrap(), Some(2));
        })
        .await;
    })
    .await;
}

async fn the_cleanup_notifies_observers_within_the_system() {
    in_main(async || {
        let clock = ManualClock::default();
        let (report, mut events) = mpsc::unbounded_channel();
        let sessions = Sessions::builder(MemoryStore::builder().clock(clock.clone()).build())
            .observer(move |event: &Event| {
                report.send((event.kind, System::is_registered())).unwrap();
            })
            .cleanup_interval(Some(Duration::from_millis(20)))
            .build();

        sign_in_on_worker(&sessions).await;
        clock.advance(Duration::from_hours(24));

        assert_eq!(events.recv().await, Some((EventKind::SignedIn, true)));
        assert_eq!(events.recv().await, Some((EventKind::Expired, true)));
    })
    .await;
}

async fn a_password_is_looked_up_within_the_system() {
    let server = RedisServer::start(&[]);
    let create = [
        "ACL", "SETUSER", "app", "on", ">secret", "~*", "&*", "+@all",
    ];
    assert_eq!(server.ask(&create), "OK");
    let builder = RedisStore::builder(&server.url().replace("//", "//app@"))
        .timeout(GENEROUS)
        .password_from(|| async {
            assert!(System::is_registered());
            Ok("secret".to_owned())
        });

    // The store connects again when a second thread uses it.
    in_main(async || sign_in_on_worker(&Sessions::new(builder.connect().await.unwrap())).await)
        .await;
}

async fn a_store_is_opened_within_the_system() {
    in_main(async || {
        let is_up = Arc::new(AtomicBool::new(false));
        let server = Arc::clone(&is_up);
        let store = Connecting::start("memory", move || {
            assert!(System::is_registered());
            let opened = server.load(Ordering::SeqCst).then(MemoryStore::new);
            std::future::ready(opened.ok_or(StoreError::new("memory", ErrorKind::Unavailable)))
        });

        let shared = store.clone();
        on_worker(async move { assert!(shared.opened().is_none()) }).await;
        is_up.store(true, Ordering::SeqCst);
        eventually("it is open", async || store.opened().is_some()).await;
    })
    .await;
}
