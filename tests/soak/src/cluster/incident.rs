//! Incidents: what operators, and their networks and clocks, do to a cluster.

use std::path::Path;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::join_all;
use tokio::time::sleep;

use crate::cluster::moment::now;
use crate::cluster::nodes::{Cluster, Seat, name};
use crate::cluster::operator::{ensure, eventually, watch};
use crate::cluster::protocol::{Health, Request, Response};

const A: usize = 0;
const B: usize = 1;
const C: usize = 2;
const ALL: [usize; 3] = [A, B, C];

/// The options of every node: a quorum as in the manual, and a timeout for a busy machine.
const OPTIONS: &[&str] = &["--expect", "2", "--timeout", "5"];
/// A time after which a tombstone is removed, unless a node is known to lack it.
const TOMBSTONE: Duration = Duration::from_secs(150);
/// A time in which a node dials every address that it knows, several times.
const DIALLING: Duration = Duration::from_secs(25);
/// The time between two replacements of a host: too short for a lost one to be overdue.
const REPLACING: Duration = Duration::from_secs(8);
/// A time in which a node notices a partition, and would write the others off.
const WRITE_OFF: Duration = Duration::from_secs(35);
/// A minute, as a clock's offset.
const MINUTE: i64 = 60_000;

/// A fixed story, on three nodes unless it says otherwise.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Incident {
    /// A node is partitioned while the others are updated, and returns after the tombstones' time.
    PartitionedInUpdate,
    /// The same with a node that is suspended.
    SuspendedInUpdate,
    /// The same with a partitioned node that the operator has made the others forget.
    ForgottenInUpdate,
    /// A clock is an hour ahead for five seconds, and the other nodes are updated afterwards.
    ClockJumps,
    /// A node starts with a clock that is five minutes ahead, and is restarted with a right one.
    ClockWrongAtBoot,
    /// A node of a second cluster, with the same name and certificates, gets a lost node's address.
    StagingGetsAddress,
    /// Two halves of one cluster of four start apart, and meet.
    HalvesMeet,
    /// Two nodes do not reach each other, and both reach the third.
    LinkMissing,
    /// Only small packets reach a node.
    LargePacketsVanish,
    /// Every eight seconds, a host is switched off and a node with a new name takes its place.
    HostsReplaced,
}

/// Plays each incident on a network of its own, with `program` as what a node is, and prints the
/// outcomes. Returns true if the clusters have survived all.
pub async fn play(incidents: &[Incident], program: &Path) -> bool {
    let plays = incidents.iter().map(async |incident| {
        let begun = now();
        let outcome = incident.play(program).await;
        let took = begun.elapsed();
        match &outcome {
            Ok(()) => println!("{incident:?}: survived, in {took:.0?}"),
            Err(why) => println!("{incident:?}: FAILED after {took:.0?}: {why}"),
        }
        outcome.is_ok()
    });
    !join_all(plays).await.contains(&false)
}

impl Incident {
    async fn play(self, program: &Path) -> Result<(), String> {
        let cluster = &Cluster::new(program.to_owned(), OPTIONS, self.seats()).await?;
        let story = match self {
            Self::PartitionedInUpdate | Self::SuspendedInUpdate | Self::ForgottenInUpdate => {
                absent_in_update(cluster, self).boxed_local()
            }
            Self::ClockJumps => clock_jumps(cluster).boxed_local(),
            Self::ClockWrongAtBoot => clock_wrong_at_boot(cluster).boxed_local(),
            Self::StagingGetsAddress => staging_gets_address(cluster).boxed_local(),
            Self::HalvesMeet => halves_meet(cluster).boxed_local(),
            Self::LinkMissing => link_missing(cluster).boxed_local(),
            Self::LargePacketsVanish => large_packets_vanish(cluster).boxed_local(),
            Self::HostsReplaced => hosts_replaced(cluster).boxed_local(),
        };

        let outcome = story.await.and_then(|()| {
            let mut alarms = cluster.alarms();
            if self == Self::ForgottenInUpdate {
                alarms.retain(|line| {
                    !line.starts_with("node 2") || !line.contains("stopped serving")
                });
            }
            ensure(alarms.is_empty(), &alarms.join("\n"))
        });
        outcome.map_err(|why| {
            let logs = cluster.nodes().map(|node| cluster.logged(node));
            let logs: Vec<_> = logs.collect();
            format!("{why}\nThe log of each node:\n{}", logs.join("--\n"))
        })
    }

    fn seats(self) -> Vec<Seat> {
        let one_cluster = |nodes| (0..nodes).map(|host| Seat::new(host, 0..nodes)).collect();
        match self {
            // No seed leads to the address that changes hands, as a DNS name drops a dead pod.
            Self::StagingGetsAddress => {
                let production = ALL.map(|host| Seat::new(host, A..C));
                let staging = [3, 4, C].map(|host| Seat::new(host, 3..5));
                production.into_iter().chain(staging).collect()
            }
            Self::HalvesMeet => one_cluster(4),
            Self::HostsReplaced => one_cluster(8),
            _ => one_cluster(3),
        }
    }
}

/// Sessions that end before or after an update stay ended when a node returns that has missed both.
async fn absent_in_update(cluster: &Cluster, incident: Incident) -> Result<(), String> {
    cluster.start_together(&ALL).await?;
    let ends_before = cluster.sign_in(A, "alice").await?;
    let ends_after = cluster.sign_in(A, "bob").await?;
    let stays = cluster.sign_in(C, "carol").await?;
    cluster.spread().await?;

    let absent = cluster.process(C).ok_or("it does not run")?;
    if incident == Incident::SuspendedInUpdate {
        absent.signal("STOP").await?;
    } else {
        cluster.partition(&[C], &[A, B]).await?;
    }
    for node in [A, B] {
        let has_lost = |health: &Health| {
            health.member("up", C) == Some(0) && health.member("linked", C) == Some(0)
        };
        cluster.until(node, "loses the third", has_lost).await?;
    }
    let is_confirmed = cluster.sign_out(A, ends_before).await?;
    ensure(is_confirmed, "the first sign-out is not confirmed")?;

    let is_forgotten = incident == Incident::ForgottenInUpdate;
    if is_forgotten {
        for node in [A, B] {
            let done = cluster
                .call(node, Request::Forget { node: name(C) })
                .await?;
            ensure(matches!(done, Response::Done), &format!("forget: {done:?}"))?;
        }
    }
    for node in [A, B] {
        cluster.renew(node).await?;
        cluster.until_joined(&[A, B]).await?;
    }
    let is_confirmed = cluster.sign_out(A, ends_after).await?;
    ensure(is_confirmed, "the second sign-out is not confirmed")?;

    // The worst moment to return is when the tombstones are gone, if they ever are.
    let has_none =
        async |node| Ok::<_, String>(cluster.health(node).await?.metrics["tombstones"] == 0);
    watch(TOMBSTONE, async || {
        Ok(has_none(A).await? && has_none(B).await?)
    })
    .await?;
    let is_missed = cluster.health(A).await?.member("up", C) == Some(0);
    absent.signal("CONT").await?;
    cluster.network.heal().await?;

    // The node rejoins, or says that it must be restarted. The others never believe its copies.
    let ended = [ends_before, ends_after];
    let must_restart = |health: &Health| health.says("this node was removed");
    eventually("the third node returns", async || {
        cluster.refuse(&[A, B], &ended).await?;
        let health = cluster.health(C).await?;
        let is_linked = |node| health.member("ready", node) == Some(1);
        Ok(must_restart(&health) || is_linked(A) && is_linked(B))
    })
    .await?;
    if must_restart(&cluster.health(C).await?) {
        ensure(is_forgotten, "a node that nobody forgot must be restarted")?;
        cluster.refuse(&ALL, &ended).await?;
        cluster.renew(C).await?;
    }

    cluster.until_joined(&ALL).await?;
    cluster.spread().await?;
    cluster.refuse(&ALL, &ended).await?;
    cluster.serve(&ALL, &[stays]).await?;
    ensure(
        is_missed != is_forgotten,
        "an update changes whether the node counts as lost",
    )
}

/// A node that took all sessions for expired does not pass its empty memory on.
async fn clock_jumps(cluster: &Cluster) -> Result<(), String> {
    cluster.start_together(&ALL).await?;
    let mut ids = Vec::new();
    for user in 0..8 {
        ids.push(cluster.sign_in(user % 3, &format!("user {user}")).await?);
    }
    cluster.spread().await?;

    cluster.step_clock(C, 60 * MINUTE).await?;
    sleep(Duration::from_secs(5)).await;
    let during = cluster.health(C).await?;
    cluster.step_clock(C, 0).await?;
    cluster.until_joined(&ALL).await?;

    // Nobody asks for a session before the end, because a lookup would bring it back.
    for node in [A, B] {
        cluster.renew(node).await?;
        cluster.until_joined(&ALL).await?;
    }
    for node in ALL {
        let holds_all = |health: &Health| health.sessions == Some(8);
        cluster.until(node, "holds all sessions", holds_all).await?;
    }
    cluster.serve(&ALL, &ids).await?;

    let jump = during.metrics.get("clock_jump_seconds");
    let was_shown = during.says("clock has jumped") && jump > Some(&0);
    ensure(was_shown, &format!("the jump did not show: {during:?}"))?;
    until_quiet(cluster).await
}

/// A start in the future does not make the node's later starts look like earlier ones.
async fn clock_wrong_at_boot(cluster: &Cluster) -> Result<(), String> {
    cluster.start_together(&[A, B]).await?;
    let id = cluster.sign_in(A, "alice").await?;

    for is_graceful in [true, false] {
        cluster.step_clock(C, 5 * MINUTE).await?;
        cluster.spawn(C)?;
        let blames_clock = |health: &Health| !health.is_ready() && health.says("clock");
        cluster.until(C, "blames its clock", blames_clock).await?;
        cluster.step_clock(C, 0).await?;
        cluster.until_joined(&ALL).await?;

        if is_graceful {
            cluster.shut_down(C).await?;
        } else {
            cluster.kill(C).await?;
        }
        cluster.spawn(C)?;
        cluster
            .until(C, "is let in again", Health::is_ready)
            .await?;
        cluster.until_joined(&ALL).await?;
        cluster.serve(&ALL, &[id]).await?;
        cluster.shut_down(C).await?;
    }
    Ok(())
}

/// Two clusters stay apart, although one of them dials a node of the other.
async fn staging_gets_address(cluster: &Cluster) -> Result<(), String> {
    let staging = [3, 4, 5];
    cluster.start_together(&ALL).await?;
    cluster.start_together(&staging[..2]).await?;
    let real = cluster.sign_in(A, "alice").await?;
    let staged = cluster.sign_in(staging[0], "alice").await?;

    cluster.kill(C).await?;
    cluster.spawn(staging[2])?;
    cluster.until_joined(&staging).await?;
    watch(DIALLING, async || {
        cluster.refuse(&[A, B], &[staged]).await?;
        cluster.refuse(&staging, &[real]).await?;
        Ok(false)
    })
    .await?;

    for node in [A, B] {
        let health = cluster.health(node).await?;
        let is_member = |other| health.member("up", other).is_some();
        ensure(!staging.into_iter().any(is_member), "staging has joined")?;
    }
    cluster.serve(&[A, B], &[real]).await?;
    cluster.serve(&staging, &[staged]).await
}

/// Whatever keeps two clusters apart does not keep the halves of one apart.
async fn halves_meet(cluster: &Cluster) -> Result<(), String> {
    let all = [0, 1, 2, 3];
    let (left, right) = all.split_at(2);
    cluster.partition(left, right).await?;
    cluster.start_together(left).await?;
    cluster.start_together(right).await?;
    let alice = cluster.sign_in(left[0], "alice").await?;
    let bob = cluster.sign_in(right[0], "bob").await?;

    cluster.network.heal().await?;
    cluster.until_joined(&all).await?;
    cluster.spread().await?;
    cluster.serve(&all, &[alice, bob]).await
}

/// Sign-outs are confirmed through the third node. Both ends of the link name it, and stay ready.
async fn link_missing(cluster: &Cluster) -> Result<(), String> {
    cluster.start_together(&ALL).await?;
    let stays = cluster.sign_in(A, "carol").await?;
    cluster.partition(&[A], &[B]).await?;

    for (node, other) in [(A, B), (B, A)] {
        let is_unlinked = |health: &Health| health.member("linked", other) == Some(0);
        cluster.until(node, "loses the link", is_unlinked).await?;

        let id = cluster.sign_in(C, "alice").await?;
        cluster.spread().await?;
        let is_confirmed = cluster.sign_out(node, id).await?;
        ensure(is_confirmed, "a sign-out is not confirmed")?;
        cluster.refuse(&[other], &[id]).await?;
    }

    for (node, other) in [(A, B), (B, A)] {
        let warning = format!("node {} is alive", name(other));
        let is_named = |health: &Health| {
            health.is_ready()
                && health.says(&warning)
                && health.member("stalled", other) == Some(1)
                && cluster.logged(node).contains(&warning)
        };
        cluster.until(node, "names the link", is_named).await?;
    }
    cluster.serve(&ALL, &[stays]).await?;

    cluster.network.heal().await?;
    until_quiet(cluster).await
}

/// A node that answers probes, but receives no ends, does not go on in silence.
async fn large_packets_vanish(cluster: &Cluster) -> Result<(), String> {
    cluster.start_together(&ALL).await?;
    let id = cluster.sign_in(A, "alice").await?;
    let stays = cluster.sign_in(A, "carol").await?;
    cluster.spread().await?;

    // A large write blocks each connection for sessions, and the end waits behind it.
    cluster.network.lose_large(C, 600).await?;
    for node in [A, B] {
        let write = Request::Write {
            id: stays,
            entries: vec![(name(node), 1)],
            padding: 4_000,
        };
        cluster.call(node, write).await?;
    }
    if cluster.sign_out(A, id).await? {
        let is_lost = cluster.health(A).await?.member("up", C) == Some(0);
        let is_true = is_lost || !cluster.serves(C, id).await?;
        ensure(is_true, "an end is confirmed that a live node lacks")?;
    }
    let complains = |health: &Health| {
        health.says("may serve sessions that have ended") && health.metrics["isolated"] == 1
    };
    cluster
        .until(C, "says that it is cut off", complains)
        .await?;

    cluster.network.heal().await?;
    until_quiet(cluster).await?;
    cluster.spread().await?;
    cluster.refuse(&ALL, &[id]).await?;
    cluster.serve(&ALL, &[stays]).await
}

/// Hosts that vanish without leaving never outvote the living. A partitioned node has no quorum.
async fn hosts_replaced(cluster: &Cluster) -> Result<(), String> {
    let hosts: Vec<_> = cluster.nodes().collect();
    cluster.start_together(&ALL).await?;

    for window in hosts.windows(4) {
        let (old, new) = (window[0], window[3]);
        cluster.spawn(new)?;
        cluster.until_joined(window).await?;

        // Its packets are dropped first, so that nobody sees its port close.
        cluster.partition(&[old], &hosts[old + 1..]).await?;
        cluster.kill(old).await?;
        sleep(REPLACING).await;
    }

    let living = &hosts[hosts.len() - 3..];
    let has_quorum = |health: &Health| health.metrics["quorum"] == 1;
    sleep(REPLACING).await;
    for &node in living {
        cluster.until(node, "has the quorum", has_quorum).await?;
    }

    let (alone, others) = living.split_at(1);
    cluster.partition(alone, others).await?;
    sleep(WRITE_OFF).await;
    let health = cluster.health(alone[0]).await?;
    ensure(!has_quorum(&health), "a partitioned node has the quorum")?;
    for &node in others {
        cluster.until(node, "keeps the quorum", has_quorum).await?;
    }
    Ok(())
}

/// Waits until all nodes have joined, and none has a warning left.
async fn until_quiet(cluster: &Cluster) -> Result<(), String> {
    cluster.until_joined(&ALL).await?;
    for node in ALL {
        let is_quiet = |health: &Health| health.warnings.is_empty();
        cluster.until(node, "stops warning", is_quiet).await?;
    }
    Ok(())
}
