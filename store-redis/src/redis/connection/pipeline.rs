//! Sending concurrent commands together, in one pipeline.

use std::sync::Arc;

use redis::{Cmd, Pipeline, RedisError, RedisResult, Value};
use session_core::store::batch::{BatchFailure, BatchSender};
use session_core::store::wait::Deadline;
use session_core::store::{Applied, SessionId, StoreError};

use crate::redis::connection::socket::Line;
use crate::redis::error::{NAME, in_doubt, unavailable};
use crate::redis::protocol::command::{Command, Form};

/// Sends batches on a connection.
///
/// The server judges and answers each command by itself. So a whole batch only fails with its
/// connection.
pub(crate) struct Batches {
    pub(crate) line: Line,
    /// The number of replicas that a write waits for, and the longest wait in milliseconds.
    pub(crate) replicas: Option<(u32, u64)>,
}

/// The command that waits until replicas have received everything that was written on the same
/// connection before.
pub(crate) fn wait(replicas: u32, limit: u64) -> Cmd {
    Cmd::new().arg("WAIT").arg(replicas).arg(limit).take()
}

impl BatchSender for Batches {
    type Operation = (Arc<Command>, Form);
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
    fn worth_sending(&self, under_way: usize) -> usize {
        4 * under_way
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
        let written_before = self.line.written();
        let lost = |error: RedisError| match self.line.written() == written_before {
            // The connection was lost before anything was written to it, so no command has an
            // effect.
            true => Err(BatchFailure::All(unavailable().because(error))),
            false => Ok(vec![Ok(Err(error)); operations.len()]),
        };
        // Most calls find nothing else under way, and a pipeline would copy the command.
        if let ([(command, form)], None) = (operations, replicas)
            && *form == Form::default()
        {
            let answer = self.line.ask_one(command.as_sent()).await;
            return answer.map_or_else(lost, |answer| Ok(vec![Ok(answer.extract_error())]));
        }
        let mut pipeline = Pipeline::with_capacity(operations.len() + 1);
        for (command, form) in operations {
            command.add_to(&mut pipeline, *form);
        }
        if let Some((replicas, limit)) = replicas {
            pipeline.add_command(wait(replicas, limit));
        }
        let mut answers = match self.line.ask_all(&pipeline).await {
            Ok(answers) => answers.into_iter(),
            Err(error) => return lost(error),
        };
        let own = operations.iter().map(|(_, form)| {
            // The command itself fails if its `ASKING` did.
            let answer = answers.nth(usize::from(form.asking));
            Ok(answer.unwrap_or_default().extract_error())
        });
        let mut own: Vec<_> = own.collect();
        if let Some((replicas, _)) = replicas {
            let reached = answers.next().unwrap_or_default().extract_error();
            if !matches!(reached, Ok(Value::Int(reached)) if reached >= i64::from(replicas)) {
                for (answer, (command, _)) in own.iter_mut().zip(operations) {
                    if command.writes() && matches!(answer, Ok(Ok(_))) {
                        let why = "too few replicas have received the change";
                        *answer = Err(in_doubt(true).because(why));
                    }
                }
            }
        }
        Ok(own)
    }
}
