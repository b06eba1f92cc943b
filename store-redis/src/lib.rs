//! A session store on Redis 6.2 or newer, or Valkey: a single server, Sentinel or Cluster.
//!
//! ```no_run
//! # async fn start() -> Result<(), session_core::StoreError> {
//! use store_redis::RedisStore;
//! use store_redis::session_core::Sessions;
//!
//! let store = RedisStore::connect("redis://127.0.0.1/").await?;
//! let sessions = Sessions::new(store);
//! # Ok(())
//! # }
//! ```
//!
//! # Guarantees
//!
//! The store is [`Linearizable`](session_core::store::Consistency::Linearizable). Expiry follows
//! the **server's clock**: sessions expire to the millisecond, and Redis removes them
//! automatically. On Upstash, whose reads may lag, it is not linearizable, and warns at the start.
//! It also warns on an Active-Active database, where a change in one region can undo a sign-out in
//! another.
//!
//! Most calls take one round trip. A load is one `GETRANGE`; a session of more than 32 KiB takes a
//! second or third, which concurrent loads share. A change is applied to the caller's copy, and
//! written if the session has not changed since; if it has, the change is applied to what the
//! server has. Where one command of Redis can do that, it is used: `SET … NX` for a visitor's new
//! session, and `SET … IFEQ` for edits, if the server is Valkey 8.1, Redis 8.4 or newer, and
//! neither has replicas nor was one, since older ones would skip it. The store notices a new
//! replica within a second: keep `repl-diskless-sync-delay` above that if the replica is older than
//! its master.
//!
//! Everything else is a script on one slot of a cluster, which works because a session's id
//! contains the shard of its subject. If a session of 1 KB or more keeps its length, as it does
//! when a counter or a time changes, the script is sent only what differs.
//!
//! Only `delete_many` sends a script with keys of several slots, and never to a cluster. If a proxy
//! refuses that script, the sessions are ended one by one.
//!
//! Every call ends within the [timeout](RedisStoreBuilder::timeout). A command that may have
//! been executed is never sent again: if its reply is lost, the call fails with `Unavailable`, and
//! its outcome is [`Unknown`](session_core::store::Applied::Unknown).
//!
//! # Durability
//!
//! Redis acknowledges writes before they are durable. What survives depends on its configuration.
//! The end of a session can be lost like any other write.
//!
//! | event | possible loss |
//! |---|---|
//! | connections are lost, or the server pauses | none |
//! | crash with `appendfsync always` | none |
//! | crash with `appendfsync everysec` | the last one or two seconds |
//! | crash without an append-only file | everything since the last snapshot: users have to sign in again |
//! | a replica takes over (Sentinel, Cluster) | writes that the replica had not received; [`replicas_ack`](RedisStoreBuilder::replicas_ack) makes that rare |
//! | `SENTINEL FAILOVER` | writes until the sentinels name the new master, which the store asks five times a second; none if you pause writes first |
//! | a master is partitioned together with some clients | writes of these clients until it notices; set `min-replicas-to-write` |
//! | the memory is full | none: sessions that are new or grow are refused with `Full`, anonymous ones from four fifths of the memory, one-time links from nine tenths; ends, revocations, refreshes of tokens and touches still work |
//!
//! A server that evicts keys when its memory is full is refused, unless its policy is
//! [allowed](RedisStoreBuilder::allow_eviction). One that is set to evict while it is in use stays
//! in use, and the log and the application's health say what to do. A server older than 6.2, such
//! as Azure Cache for Redis, is refused, too. While a slot of a cluster moves to another node,
//! calls that need several of its keys, such as sign-ins and signing out everywhere, wait for it.
//! After three quarters of the timeout they fail with `Unavailable`, and without effect.
//!
//! # Finding the right server
//!
//! Addresses change hands, so each new connection checks whom it has reached. In doubt, calls fail
//! with `Unavailable`. Every IP address of a host name counts as a sentinel, or a node, of its own.
//!
//! - **Sentinels** are all asked. Among the masters that answer, the highest `config-epoch` wins,
//!   then the majority, then the current one. While a master that most of them name is down, no
//!   other takes its place, if it was elected or is the current one. The health reports a
//!   disagreement after ten seconds. Sentinels behind one IP address count as one, so on Kubernetes
//!   use their headless Service. A silent one delays the start by a quarter of the timeout.
//! - **A cluster** is known by the ids of its nodes, and a node that reaches most masters is
//!   believed before one that does not. The store moves to another cluster only if the URL leads
//!   there, and no node of the old one answers. A master that is in use keeps its address while
//!   it answers there. If a cluster has only one master, that is believed while it answers, so stop
//!   it before you force a takeover by a replica that cannot reach it.
//! - **A single address** must lead to one master. The store notices a replica behind it, but not a
//!   second master.
//!
//! # Looking at sessions
//!
//! ```text
//! redis-cli --scan --pattern 'session:{*}:u:*'               who is signed in
//! redis-cli zrange 'session:{beef}:u:alice' 0 -1 withscores  alice's sessions, and when they began
//! redis-cli pexpiretime 'session:{beef}:s:beef0123…'         the expiry of a session (6.2: pttl)
//! ```
//!
//! The list of a subject's sessions may contain expired ones, until the subject signs in again. A
//! value is a packed record, with the application's entries in plain text and the hashes of
//! secrets. `session:{meta}:sharding` is the fingerprint of the sharding; never remove it alone.
//!
//! # Permissions
//!
//! If you use access control lists, the user needs these permissions, shown for the prefix
//! `session:`. Another prefix needs its own keys and its own channel.
//!
//! ```text
//! ACL SETUSER app on >… resetkeys ~session:* resetchannels &session:feed -@all
//!     +eval +evalsha +time +get +set +getrange +setrange +del +pttl +pexpireat
//!     +zadd +zrange +zrandmember +zrem +publish +subscribe +ping +info +scan +select
//! ```
//!
//! On the sentinels, the store needs `+sentinel|get-master-addr-by-name`. With `+sentinel|master`
//! it compares epochs, and with `+sentinel|myid` it counts a sentinel with several IP addresses
//! once. A cluster also needs `+cluster|slots +cluster|nodes +cluster|keyslot +asking`,
//! `replicas_ack` needs `+wait`, and a test clock `+pexpire`. The store checks most of them when it
//! connects. From Redis 7.2 on, each new connection is noted in `ACL LOG` unless the user also has
//! `+client|setinfo`. Application servers of Release 2 also need `+mget +zscore`, and those of
//! Release 1 `+rename +zscore`.

#![cfg_attr(docsrs, feature(doc_cfg))]
#![allow(
    unexpected_cfgs,
    reason = "fuzzers set `fuzzing`, which cargo does not know"
)]

mod abilities;
mod bulk;
mod commit;
mod compat;
mod count;
mod eviction;
mod feed;
#[cfg(any(test, fuzzing))]
#[doc(hidden)]
pub mod fuzz;
mod load;
mod options;
mod redis;
mod scan;
mod shared;
mod status;
mod store;

pub use options::RedisStoreBuilder;
pub use store::RedisStore;

/// [`Sessions`](session_core::Sessions) and its types, for programs without a web framework.
pub use session_core;
