//! Warnings about a set-up that lacks a call. They appear once per process, so this is a program of
//! its own, and each test plays the correct application first.

#![cfg(test)]

use std::sync::Arc;
use std::time::Duration;

use session_core::adapter::Presented;
use session_core::adapter::bridge::{Entries, Expiry, Mirror, Settings};
use session_core::{ProviderSession, SessionHandle, Sessions, Timeouts};
use store_memory::MemoryStore;
use test_example::{Db, User};
use test_support::log::Log;

const HOUR: Duration = Duration::from_secs(60 * 60);

fn visitor() -> SessionHandle {
    let sessions = Sessions::builder(MemoryStore::new()).users(Db::default());
    sessions.build().open(Presented::nothing())
}

#[tokio::test]
async fn a_long_life_with_the_default_idle_timeout_is_reported() {
    Log::capture();
    let month = Timeouts::new(30 * 24 * HOUR);
    assert_eq!(month, month.with_idle(HOUR / 2));

    let settings: [fn(Timeouts); 3] = [
        |timeouts| drop(Sessions::builder(MemoryStore::new()).timeouts(timeouts)),
        |timeouts| drop(Sessions::builder(MemoryStore::new()).visitor_timeouts(timeouts)),
        |timeouts| drop(visitor().sign_in_as(&User::new("alice")).timeouts(timeouts)),
    ];
    for set in settings {
        set(Timeouts::default());
        set(Timeouts::new(24 * HOUR));
        set(month.with_idle(HOUR / 2));
        set(month.without_idle());
        assert_eq!(Log::take(), "");

        set(month);
        set(month);
        Log::assert_one_line("`with_idle`");
    }
}

#[tokio::test]
async fn a_single_sign_on_without_its_time_is_reported() {
    Log::capture();
    let sign_in = || visitor().sign_in_as(&User::new("alice"));
    let names = || ProviderSession::new("https://login.example", Some("1"), None);
    let now = visitor().sessions().now();

    sign_in().remember_if(true).await.unwrap();
    sign_in()
        .provider(names())
        .authenticated_at(now)
        .await
        .unwrap();

    let session = visitor();
    let first_step = session.sign_in_as(&User::new("alice")).provider(names());
    first_step
        .authenticated_at(now)
        .require_second_factor("/")
        .await
        .unwrap();
    let second_step = session.try_second_factor::<User>().await.unwrap();
    second_step.finish("otp").await.unwrap();
    assert_eq!(Log::take(), "");

    for _ in 0..2 {
        sign_in().provider(names()).await.unwrap();
    }
    Log::assert_one_line("`authenticated_at`");
}

#[tokio::test]
async fn a_user_whom_the_bridge_does_not_know_of_is_reported() {
    Log::capture();
    let write = async |session, settings: &Settings, entry: &str| {
        let mirror = Mirror::open(session, Arc::new(settings.clone())).await;
        let entries = Entries::from([(entry.to_owned(), r#""alice""#.to_owned())]);
        mirror.unwrap().write(entries, None).await.unwrap();
    };
    let without_user = Settings::new(Expiry::OnInactivity(HOUR));
    let mut with_user = without_user.clone();
    with_user.set_user_at("user_id", "");
    let signed_in = visitor();
    signed_in.sign_in_as(&User::new("alice")).await.unwrap();

    write(visitor(), &with_user, "user_id").await;
    write(visitor(), &with_user, "user").await;
    write(visitor(), &without_user, "cart").await;
    write(signed_in, &without_user, "user_id").await;
    assert_eq!(Log::take(), "");

    for _ in 0..2 {
        write(visitor(), &without_user, "actix_identity.user_id").await;
    }
    Log::assert_one_line("`user_at`");
}
