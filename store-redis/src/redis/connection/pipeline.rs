//! Sending concurrent commands together, in one pipeline.

use std::sync::Arc;

use redis::{Cmd, Pipeline, RedisError, RedisResult, Value};
use session_core::store::batch::{BatchFailure, BatchSender};
use session_core::store::wait::Deadline;
use session_core::store::{Applied, SessionId, StoreError};

use crate::redis::connection::socket::Socket;
use crate::redis::error::{NAME, in_doubt, unavailable};
use crate::redis::protocol::command::{Command, SendOptions};

/// Sends batches on a connection.
///
/// The server executes each command separately. So a whole batch only fails with its
/// connection.
pub(crate) struct PipelineSender {
    pub(crate) socket: Socket,
    /// The number of replicas that a write waits for, and the longest wait in milliseconds.
    pub(crate) replicas: Option<(u32, u64)>,
}

/// The command that waits until replicas have received everything that was written on the same
/// connection before.
pub(crate) fn wait(replicas: u32, millis: u64) -> Cmd {
    Cmd::new().arg("WAIT").arg(replicas).arg(millis).take()
}

impl BatchSender for PipelineSender {
    type Operation = (Arc<Command>, SendOptions);
    type Answer = RedisResult<Value>;
    type Connection = ();

    fn store(&self) -> &'static str {
        NAME
    }

    fn in_doubt(&self) -> Applied {
        Applied::Unknown
    }

    fn bytes(&self, (command, _): &Self::Operation) -> usize {
        command.bytes()
    }

    fn session(&self, _: &Self::Operation) -> Option<SessionId> {
        None
    }

    /// The server answers soon, and each write to the socket costs as much as several commands.
    fn worth_sending(&self, in_flight: usize) -> usize {
        4 * in_flight
    }

    async fn connection(&self, _: Deadline) -> Result<(), StoreError> {
        Ok(())
    }

    async fn send(
        &self,
        (): (),
        operations: &[Self::Operation],
    ) -> Result<Vec<Result<RedisResult<Value>, StoreError>>, BatchFailure> {
        let has_writes = operations.iter().any(|(command, _)| command.writes());
        let replicas = self.replicas.filter(|_| has_writes);
        let written_before = self.socket.written();
        let lost = |error: RedisError| match self.socket.written() == written_before {
            // The connection was lost before anything was written to it, so no command has an
            // effect.
            true => Err(BatchFailure::All(unavailable(error))),
            false => Ok(vec![Ok(Err(error)); operations.len()]),
        };
        // Most calls find nothing else in flight, and a pipeline would copy the command.
        if let ([(command, options)], None) = (operations, replicas)
            && *options == SendOptions::default()
        {
            let reply = self.socket.send_one(command.as_sent()).await;
            return reply.map_or_else(lost, |reply| Ok(vec![Ok(reply.extract_error())]));
        }
        let mut pipeline = Pipeline::with_capacity(operations.len() + 1);
        for (command, options) in operations {
            command.add_to(&mut pipeline, *options);
        }
        if let Some((replicas, millis)) = replicas {
            pipeline.add_command(wait(replicas, millis));
        }
        let mut replies = match self.socket.send_all(&pipeline).await {
            Ok(replies) => replies.into_iter(),
            Err(error) => return lost(error),
        };
        let results = operations.iter().map(|(_, options)| {
            // The command itself fails if its `ASKING` did.
            let reply = replies.nth(usize::from(options.asking));
            Ok(reply.unwrap_or_default().extract_error())
        });
        let mut results: Vec<_> = results.collect();
        if let Some((replicas, _)) = replicas {
            let reached = replies.next().unwrap_or_default().extract_error();
            if !matches!(reached, Ok(Value::Int(reached)) if reached >= i64::from(replicas)) {
                for (reply, (command, _)) in results.iter_mut().zip(operations) {
                    if command.writes() && matches!(reply, Ok(Ok(_))) {
                        let why = "too few replicas have received the change";
                        *reply = Err(in_doubt(true).because(why));
                    }
                }
            }
        }
        Ok(results)
    }
}
