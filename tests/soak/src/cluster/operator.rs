//! The steps of an incident: what users do at the nodes, and what the operator sees of them.

use std::time::Duration;

use session_core::store::{SessionId, Sharding, Subject};
use tokio::time::sleep;

use crate::cluster::moment::now;
use crate::cluster::nodes::{Cluster, LOOK, name};
use crate::cluster::protocol::{Health, Request, Response};

/// The time within which something must happen, even on a busy machine.
const PATIENCE: Duration = Duration::from_secs(90);
/// The life of a session in milliseconds: longer than an incident, and shorter than an hour.
const LIFE: u64 = 30 * 60 * 1_000;

impl Health {
    /// Returns true if the node says that it can serve.
    pub(crate) fn is_ready(&self) -> bool {
        self.obstacles.is_empty()
    }

    /// Returns the metric `member_<state>` for another node, if there is one.
    pub(crate) fn member(&self, state: &str, node: usize) -> Option<u64> {
        let metric = format!("member_{state} {}", name(node));
        self.metrics.get(&metric).copied()
    }

    /// Returns true if an obstacle or a warning contains this text.
    pub(crate) fn says(&self, text: &str) -> bool {
        let mut problems = self.obstacles.iter().chain(&self.warnings);
        problems.any(|problem| problem.contains(text))
    }
}

impl Cluster {
    pub(crate) async fn call(&self, node: usize, request: Request) -> Result<Response, String> {
        let process = self.process(node).ok_or("it does not run")?;
        match process.call(request, PATIENCE).await {
            Ok(response) => Ok(response),
            // A node that is killed from outside logs nothing.
            Err(error) => Err(match process.exit_status().await {
                Some(status) => format!("node {node} has ended ({status})"),
                None => format!("node {node}: {error:?}"),
            }),
        }
    }

    pub(crate) async fn health(&self, node: usize) -> Result<Health, String> {
        match self.call(node, Request::Health).await? {
            Response::Health(health) => Ok(health),
            other => Err(format!("node {node} reports its health as {other:?}")),
        }
    }

    /// Waits until the health of a node is as described.
    pub(crate) async fn until(
        &self,
        node: usize,
        what: &str,
        is_so: impl Fn(&Health) -> bool,
    ) -> Result<(), String> {
        let what = format!("node {node} {what}");
        eventually(&what, async || Ok(is_so(&self.health(node).await?))).await
    }

    /// Waits until each of these nodes is ready, and linked to all of the others.
    pub(crate) async fn until_joined(&self, nodes: &[usize]) -> Result<(), String> {
        for &node in nodes {
            let has_joined = |health: &Health| {
                let mut others = nodes.iter().filter(|other| **other != node);
                let is_in = |other, state| health.member(state, other) == Some(1);
                health.is_ready()
                    && others.all(|&other| is_in(other, "up") && is_in(other, "ready"))
            };
            self.until(node, "joins the others", has_joined).await?;
        }
        Ok(())
    }

    /// Starts these nodes, and waits until they are one cluster.
    pub(crate) async fn start_together(&self, nodes: &[usize]) -> Result<(), String> {
        for &node in nodes {
            self.spawn(node)?;
        }
        self.until_joined(nodes).await
    }

    /// Drops all packets between each of `some` and each of `others`.
    pub(crate) async fn partition(&self, some: &[usize], others: &[usize]) -> Result<(), String> {
        for &one in some {
            for &other in others {
                self.network.cut(one, other).await?;
                self.network.cut(other, one).await?;
            }
        }
        Ok(())
    }

    pub(crate) async fn sign_in(&self, node: usize, user: &str) -> Result<SessionId, String> {
        let subject = Subject::new(user).map_err(|error| error.to_string())?;
        let id = SessionId::generate(Sharding::default().shard_of(&subject));
        let request = Request::SignIn {
            id,
            subject,
            secret: 1,
            life: LIFE,
            limit: None,
        };
        match self.call(node, request).await? {
            Response::Live(_) => Ok(id),
            other => Err(format!("{user} cannot sign in at node {node}: {other:?}")),
        }
    }

    /// Ends a session, and returns true if the node confirms the end.
    pub(crate) async fn sign_out(&self, node: usize, id: SessionId) -> Result<bool, String> {
        match self.call(node, Request::Delete { id }).await? {
            Response::Ended(_) => Ok(true),
            Response::Unknown(_) => Ok(false),
            other => Err(format!("a sign-out at node {node} gives {other:?}")),
        }
    }

    pub(crate) async fn serves(&self, node: usize, id: SessionId) -> Result<bool, String> {
        let response = self.call(node, Request::Load { id }).await?;
        Ok(matches!(response, Response::Live(_)))
    }

    /// Checks that each of these nodes serves each of these sessions.
    pub(crate) async fn serve(&self, nodes: &[usize], ids: &[SessionId]) -> Result<(), String> {
        for &node in nodes {
            for &id in ids {
                let what = format!("node {node} has signed somebody out");
                ensure(self.serves(node, id).await?, &what)?;
            }
        }
        Ok(())
    }

    /// Checks that none of these nodes serves any of these sessions.
    pub(crate) async fn refuse(&self, nodes: &[usize], ids: &[SessionId]) -> Result<(), String> {
        for &node in nodes {
            for &id in ids {
                let what = format!("node {node} serves a session that has ended, or is foreign");
                ensure(!self.serves(node, id).await?, &what)?;
            }
        }
        Ok(())
    }
}

/// Fails with `otherwise` unless the condition holds.
pub(crate) fn ensure(is_so: bool, otherwise: &str) -> Result<(), String> {
    is_so.then_some(()).ok_or_else(|| otherwise.to_owned())
}

/// Waits until the condition holds.
pub(crate) async fn eventually(
    what: &str,
    is_so: impl AsyncFn() -> Result<bool, String>,
) -> Result<(), String> {
    let has_happened = watch(PATIENCE, is_so).await?;
    ensure(has_happened, &format!("it never happened: {what}"))
}

/// Looks again and again, until `look` fails or returns true, or the time is over. Returns false in
/// the last case.
pub(crate) async fn watch(
    time: Duration,
    look: impl AsyncFn() -> Result<bool, String>,
) -> Result<bool, String> {
    let begun = now();
    while begun.elapsed() < time {
        if look().await? {
            return Ok(true);
        }
        sleep(LOOK * 10).await;
    }
    Ok(false)
}
