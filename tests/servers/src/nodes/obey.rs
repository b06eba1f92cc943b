//! The side of the process that gets orders.

use std::sync::Arc;

use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::sync::{Semaphore, mpsc};

use super::{BUFFER, Numbered, TOGETHER};

/// The largest number of orders under way.
const ORDERS: usize = 4096;

/// Follows orders, many at the same time, until the input ends or the last order was followed.
///
/// # Errors
///
/// If a line is no order.
pub async fn obey<Order, Answer, F>(
    follow: impl Fn(Order) -> F,
    is_last: impl Fn(&Order) -> bool,
) -> Result<(), String>
where
    Order: DeserializeOwned,
    Answer: Serialize + Send + 'static,
    F: Future<Output = Answer> + Send + 'static,
{
    let (answers, to_write) = mpsc::unbounded_channel();
    let writing = tokio::spawn(write(to_write));
    let room = Arc::new(Semaphore::new(ORDERS));
    let mut input = BufReader::with_capacity(BUFFER, tokio::io::stdin()).lines();
    while let Ok(Some(line)) = input.next_line().await {
        let Numbered { number, what } = serde_json::from_str(&line)
            .map_err(|error| format!("{line:?} is no order: {error}"))?;
        let is_last = is_last(&what);
        let place = Arc::clone(&room).acquire_owned().await;
        let (following, answers) = (follow(what), answers.clone());
        let done = tokio::spawn(async move {
            let what = following.await;
            // If nobody reads answers, the input ends soon.
            let _ = answers.send(Numbered { number, what });
            drop(place);
        });
        if is_last {
            let _ = done.await;
            break;
        }
    }
    drop(answers);
    writing.await.map_err(|error| error.to_string())
}

/// Writes answers, as many at once as there are.
async fn write<Answer: Serialize>(mut answers: mpsc::UnboundedReceiver<Numbered<Answer>>) {
    let mut output = tokio::io::stdout();
    let mut ready = Vec::new();
    while answers.recv_many(&mut ready, TOGETHER).await > 0 {
        let mut bytes = Vec::new();
        for answer in ready.drain(..) {
            if serde_json::to_writer(&mut bytes, &answer).is_err() {
                return;
            }
            bytes.push(b'\n');
        }
        if output.write_all(&bytes).await.is_err() || output.flush().await.is_err() {
            return;
        }
    }
}
