//! Many sign-ins of one subject at the same time.

use std::time::Duration;

use futures_util::future::join_all;
use session_core::store::record::SessionSecret;
use session_core::store::{
    NewRecord, SessionId, SharedStore, SignInLimit, SignInOutcome, StoreError, Subject,
};
use session_core::{LimitPolicy, Timeouts};
use tokio::io::{AsyncBufReadExt as _, BufReader};

use crate::servers::machine::open;

/// Signs `subject` in `count` times at once, each time with a ticket of its own. Returns the number
/// of those admitted.
async fn sign_in_at_once(
    store: &SharedStore,
    subject: &Subject,
    count: usize,
    limit: SignInLimit,
) -> Result<usize, StoreError> {
    let sign_in = || async {
        let ticket = store.ticket(subject).await?;
        let shard = store.facts().sharding.shard_of(subject);
        let secret = SessionSecret::generate().hash();
        let record = NewRecord::new(secret, Timeouts::default());
        let id = SessionId::generate(shard);
        let admission = store.sign_in(&ticket, id, &record, Some(limit)).await?;
        Ok::<_, StoreError>(matches!(admission, SignInOutcome::Admitted { .. }))
    };
    let answers = join_all((0..count).map(|_| sign_in())).await;
    let admitted: Vec<bool> = answers.into_iter().collect::<Result<_, _>>()?;
    Ok(admitted.into_iter().filter(|admitted| *admitted).count())
}

/// Signs in as the lines of the input say: the subject, the limit, its policy, and the number of
/// sign-ins at once. Answers each line with the number of those that were admitted.
///
/// # Errors
///
/// If a line cannot be followed.
pub async fn sign_in_on_request(url: &str) -> Result<(), String> {
    let store = open(url, Duration::from_secs(10))
        .await
        .map_err(|error| error.to_string())?;
    let mut lines = BufReader::new(tokio::io::stdin()).lines();
    println!("ready");
    while let Ok(Some(line)) = lines.next_line().await {
        let words: Vec<_> = line.split(' ').collect();
        let &[subject, max, policy, count] = words.as_slice() else {
            return Err(format!("{line:?} is not a request"));
        };
        let subject = Subject::new(subject).map_err(|error| error.to_string())?;
        let limit = SignInLimit {
            max: max.parse().map_err(|error| format!("{max}: {error}"))?,
            policy: match policy {
                "refuse" => LimitPolicy::Refuse,
                _ => LimitPolicy::EndOldest,
            },
        };
        let count = count.parse().map_err(|error| format!("{count}: {error}"))?;
        let admitted = sign_in_at_once(&store, &subject, count, limit)
            .await
            .map_err(|error| error.to_string())?;
        println!("{admitted}");
    }
    Ok(())
}
