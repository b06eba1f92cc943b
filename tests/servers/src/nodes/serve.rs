//! The side of the process that serves requests.

use std::sync::Arc;

use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::sync::{Semaphore, mpsc};

use super::{BUFFER, Numbered, TOGETHER};

/// The largest number of requests in flight.
const MAX_REQUESTS: usize = 4096;

/// Serves requests, many at the same time, until the input ends or the last request was served.
///
/// # Errors
///
/// If a line is not a request.
pub async fn serve_requests<Request, Reply, F>(
    handle: impl Fn(Request) -> F,
    is_last: impl Fn(&Request) -> bool,
) -> Result<(), String>
where
    Request: DeserializeOwned,
    Reply: Serialize + Send + 'static,
    F: Future<Output = Reply> + Send + 'static,
{
    let (replies, to_write) = mpsc::unbounded_channel();
    let writing = tokio::spawn(write(to_write));
    let permits = Arc::new(Semaphore::new(MAX_REQUESTS));
    let mut input = BufReader::with_capacity(BUFFER, tokio::io::stdin()).lines();
    while let Ok(Some(line)) = input.next_line().await {
        let Numbered { number, what } = serde_json::from_str(&line)
            .map_err(|error| format!("{line:?} is not a request: {error}"))?;
        let is_last = is_last(&what);
        let permit = Arc::clone(&permits).acquire_owned().await;
        let (following, replies) = (handle(what), replies.clone());
        let done = tokio::spawn(async move {
            let what = following.await;
            // If nobody reads replies, the input ends soon.
            let _ = replies.send(Numbered { number, what });
            drop(permit);
        });
        if is_last {
            let _ = done.await;
            break;
        }
    }
    drop(replies);
    writing.await.map_err(|error| error.to_string())
}

/// Writes replies, as many at once as there are.
async fn write<Reply: Serialize>(mut replies: mpsc::UnboundedReceiver<Numbered<Reply>>) {
    let mut output = tokio::io::stdout();
    let mut ready = Vec::new();
    while replies.recv_many(&mut ready, TOGETHER).await > 0 {
        let mut bytes = Vec::new();
        for reply in ready.drain(..) {
            if serde_json::to_writer(&mut bytes, &reply).is_err() {
                return;
            }
            bytes.push(b'\n');
        }
        if output.write_all(&bytes).await.is_err() || output.flush().await.is_err() {
            return;
        }
    }
}
