//! Lookups of logins that are slow, hang, or whose runtime is blocked.

use std::future::ready;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use session_core::store::login::LoginProvider;
use tokio::time::{sleep, timeout};

/// Each lookup takes the next of these times, and returns its own number as the password.
fn provider(seconds: &'static [u64]) -> LoginProvider {
    let lookups = AtomicUsize::new(0);
    LoginProvider::passwords(move || {
        let number = lookups.fetch_add(1, Ordering::SeqCst);
        async move {
            sleep(Duration::from_secs(seconds[number])).await;
            Ok(number.to_string())
        }
    })
}

/// Returns whether a server with this password is entered.
async fn logs_in(provider: &LoginProvider, valid: &str) -> bool {
    let connect = |(_, password)| ready(if password == valid { Ok(()) } else { Err(()) });
    matches!(provider.log_in(connect, |()| true).await, Ok(Ok(())))
}

#[tokio::test(start_paused = true)]
async fn a_slow_lookup_outlives_its_callers_and_is_cached_until_it_is_refused() {
    let provider = provider(&[13, 0, 0]);
    let callers = (0..5).map(|_| timeout(Duration::from_secs(1), provider.current()));
    assert!(join_all(callers).await.iter().all(Result::is_err));

    sleep(Duration::from_secs(20)).await;
    assert!(logs_in(&provider, "0").await);
    assert!(logs_in(&provider, "2").await);
}

#[tokio::test(start_paused = true)]
async fn a_lookup_that_hangs_is_given_up() {
    let provider = provider(&[3600, 0]);

    assert!(provider.current().await.is_err());
    assert!(logs_in(&provider, "1").await);
}

#[test]
fn a_lookup_does_not_depend_on_a_runtime_that_is_blocked_or_has_ended() {
    let runtime = || {
        let mut builder = tokio::runtime::Builder::new_current_thread();
        builder.enable_time().start_paused(true).build().unwrap()
    };
    let home = runtime();
    let provider = provider(&[0, 0, 0]);
    assert!(home.block_on(provider.current()).is_ok());

    assert!(runtime().block_on(provider.current()).is_ok());
    drop(home);
    assert!(runtime().block_on(provider.current()).is_ok());
}
