//! The views that nodes have of their cluster, and the choice among them.
//!
//! An address may pass to a node of another cluster, so a cluster is known by its [node ids]. A
//! *seed* is a node at an address of the URL. These rules apply in order. Each is followed by the
//! case that it is for.
//!
//! 1. **A view counts only if it is of our cluster: it shares a node id with the view in use.** A
//!    master dies, and a pod of another cluster gets its IP address.
//!
//!    A seed's view also counts if it lists the same addresses as the view in use. A proxy makes up
//!    new ids for each socket.
//! 2. **If no view counts, and most of the seeds that answer are in one cluster, that becomes
//!    ours.** The store is starting, or the cluster was rebuilt.
//! 3. **A view with a quorum wins.** A partitioned master still lists itself, although the others
//!    have [replaced it].
//! 4. **Then a view with all slots wins.** One node has lost a master's address, and the others
//!    know it.
//! 5. **Then the first view wins.** Masters are asked before replicas, whose maps may be wrong.
//!
//! No further node is asked once the winner has a quorum and all slots, or [`ENOUGH`] views count.
//! Under rule 2, a starting store also needs a majority of all seeds, or `ENOUGH` of them. A
//! running store asks every node before it gives up its cluster.
//!
//! [node ids]: https://redis.io/docs/latest/operate/oss_and_stack/reference/cluster-spec/#cluster-node-attributes
//! [replaced it]: https://redis.io/docs/latest/operate/oss_and_stack/reference/cluster-spec/#write-safety

use std::collections::HashSet;

use futures_util::future::join;
use redis::FromRedisValue as _;
use session_core::StoreError;

use crate::redis::address::Address;
use crate::redis::connection::Connection;
use crate::redis::routing::slot_map::SlotMap;

/// The number of views that ends the search for a healthy one. Otherwise a large cluster that has
/// lost a slot would have all its nodes asked at each update.
const ENOUGH: usize = 5;

/// One node's view of its cluster.
#[derive(Clone, Debug)]
pub(super) struct View {
    pub(super) slot_map: SlotMap,
    pub(super) members: Members,
    /// The id that `CLUSTER NODES` flags as `myself`.
    pub(super) own_id: Option<Box<str>>,
    /// `false` if the node cannot reach a majority of the masters, and so may have been replaced.
    has_quorum: bool,
    /// `true` if the node was reached at an address of the URL.
    pub(super) is_seed: bool,
}

/// The source of a node's address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ListedBy {
    /// The store's URL has it, so the node is a seed.
    Url,
    /// A node of the cluster has reported it.
    Cluster,
}

/// The masters and replicas of a cluster.
#[derive(Clone, Debug, Default)]
pub(super) struct Members {
    ids: HashSet<Box<str>>,
    addresses: HashSet<Address>,
}

/// The best view so far.
#[derive(Debug)]
pub(super) struct Choice<'a> {
    pub(super) view: &'a View,
    /// `true` if no further node has to be asked.
    pub(super) is_final: bool,
}

/// Applies the rules to the views so far. `known` is our cluster, which is empty at the start, and
/// `seed_count` is the number of IP addresses behind the URL.
pub(super) fn choose<'a>(
    known: &Members,
    views: &'a [View],
    seed_count: usize,
) -> Option<Choice<'a>> {
    let mut ours = Vec::from_iter(views.iter().filter(|view| known.include(view)));
    let mut is_cluster_certain = true;

    if ours.is_empty() {
        ours = majority_of_seeds(views)?;
        let is_starting = known.ids.is_empty();
        is_cluster_certain = is_starting && ours.len() >= ENOUGH.min(seed_count / 2 + 1);
    }

    // Rules 3 to 5. Of equal views, `max_by_key` takes the last that it sees.
    let health = |view: &View| (view.has_quorum, view.slot_map.is_complete());
    let view = ours.iter().copied().rev().max_by_key(|view| health(view))?;

    let is_healthy = health(view) == (true, true);
    Some(Choice {
        view,
        is_final: is_cluster_certain && (is_healthy || ours.len() >= ENOUGH),
    })
}

/// The seeds' views of one cluster, if they are more than half of all seeds' views: rule 2.
fn majority_of_seeds(views: &[View]) -> Option<Vec<&View>> {
    let of_seeds = || views.iter().filter(|view| view.is_seed);
    of_seeds()
        .map(|seed| Vec::from_iter(of_seeds().filter(|view| seed.members.include(view))))
        .find(|cluster| 2 * cluster.len() > of_seeds().count())
}

impl Members {
    /// Returns whether a view is of this cluster: rule 1.
    pub(super) fn include(&self, view: &View) -> bool {
        self.overlap(&view.members) || (view.is_seed && self.addresses == view.members.addresses)
    }

    /// Returns whether they share a node id.
    pub(super) fn overlap(&self, other: &Self) -> bool {
        !self.ids.is_disjoint(&other.ids)
    }
}

impl View {
    /// Asks a node for its view.
    pub(super) async fn of(node: &Connection, listed_by: ListedBy) -> Result<Self, StoreError> {
        let mut command = redis::cmd("CLUSTER");
        command.arg("NODES");
        let (slot_map, nodes) = join(SlotMap::known_to(node), node.query(&command)).await;

        // An ACL may refuse `CLUSTER NODES`. The slot map alone has most of the ids.
        let nodes = nodes
            .ok()
            .and_then(|nodes| String::from_redis_value(nodes).ok());
        let is_seed = listed_by == ListedBy::Url;
        Ok(Self::new(slot_map?, &nodes.unwrap_or_default(), is_seed))
    }

    /// `nodes` is the reply to [`CLUSTER NODES`], which also has the nodes that have failed.
    ///
    /// [`CLUSTER NODES`]: https://redis.io/docs/latest/commands/cluster-nodes/
    fn new(slot_map: SlotMap, nodes: &str, is_seed: bool) -> Self {
        let mut members = Members::default();
        for node in slot_map.nodes() {
            members.ids.insert(node.name.clone());
            members.addresses.insert(node.address.clone());
        }

        let mut own_id = None;
        let mut masters = 0;
        let mut reachable = 0;
        for line in nodes.lines() {
            let fields = Vec::from_iter(line.split(' '));
            let [id, _address, flags, _, _, _, _, _, slots @ ..] = &*fields else {
                continue;
            };
            members.ids.insert((*id).into());
            if flags.split(',').any(|flag| flag == "myself") {
                own_id = Some((*id).into());
            }
            // Only masters with slots count for the quorum. A suspected one is flagged `fail?`.
            if !slots.is_empty() {
                masters += 1;
                reachable += usize::from(!flags.split(',').any(|flag| flag.starts_with("fail")));
            }
        }

        Self {
            slot_map,
            members,
            own_id,
            has_quorum: masters == 0 || 2 * reachable > masters,
            is_seed,
        }
    }
}

#[cfg(test)]
mod tests {
    use redis::Value;

    use super::*;

    struct Case {
        situation: &'static str,
        /// The last view that was chosen; `None` at the start.
        known: Option<Reply>,
        replies: &'static [Reply],
        chosen: Chosen,
    }

    /// A node's report on its cluster.
    #[derive(Clone, Copy, Debug, PartialEq)]
    struct Reply {
        /// The ids of the masters. A master's host is its id in lowercase.
        masters: &'static [&'static str],
        is_seed: bool,
        has_quorum: bool,
        has_all_slots: bool,
    }

    #[derive(Debug, PartialEq)]
    enum Chosen {
        Nothing,
        /// More nodes have to be asked.
        SoFar(Reply),
        Final(Reply),
    }

    /// The number of addresses in the URL.
    const SEEDS: usize = 3;

    const OURS: Reply = healthy(&["a", "b", "c"]);
    const FAILED_OVER: Reply = healthy(&["d", "b", "c"]);
    const OTHER_IDS: Reply = healthy(&["A", "B", "C"]);
    const FOREIGN: Reply = healthy(&["x", "y", "z"]);
    const ONE_SHARD: Reply = healthy(&["a"]);

    const CASES: &[Case] = &[
        Case {
            situation: "nothing has changed",
            known: Some(OURS),
            replies: &[OURS],
            chosen: Chosen::Final(OURS),
        },
        Case {
            situation: "a replica has taken over",
            known: Some(OURS),
            replies: &[FAILED_OVER],
            chosen: Chosen::Final(FAILED_OVER),
        },
        Case {
            situation: "a foreign node",
            known: Some(OURS),
            replies: &[FOREIGN],
            chosen: Chosen::Nothing,
        },
        Case {
            situation: "a foreign node, and one of ours",
            known: Some(OURS),
            replies: &[FOREIGN, OURS],
            chosen: Chosen::Final(OURS),
        },
        Case {
            situation: "foreign seeds",
            known: Some(OURS),
            replies: &[seed(FOREIGN), seed(FOREIGN), without_quorum(OURS)],
            chosen: Chosen::SoFar(without_quorum(OURS)),
        },
        Case {
            situation: "a rebuilt cluster",
            known: Some(OURS),
            replies: &[seed(FOREIGN), seed(FOREIGN)],
            chosen: Chosen::SoFar(seed(FOREIGN)),
        },
        Case {
            situation: "other ids at the same addresses",
            known: Some(OURS),
            replies: &[seed(OTHER_IDS)],
            chosen: Chosen::Final(seed(OTHER_IDS)),
        },
        Case {
            situation: "other ids at the same addresses, but not from a seed",
            known: Some(OURS),
            replies: &[OTHER_IDS],
            chosen: Chosen::Nothing,
        },
        Case {
            situation: "a partitioned master",
            known: Some(OURS),
            replies: &[without_quorum(OURS), FAILED_OVER],
            chosen: Chosen::Final(FAILED_OVER),
        },
        Case {
            situation: "a lost slot",
            known: Some(OURS),
            replies: &[lacking_slots(OURS), FAILED_OVER],
            chosen: Chosen::Final(FAILED_OVER),
        },
        Case {
            situation: "a slot that is lost for good",
            known: Some(ONE_SHARD),
            replies: &[lacking_slots(ONE_SHARD); 5],
            chosen: Chosen::Final(lacking_slots(ONE_SHARD)),
        },
        Case {
            situation: "the first seed of a start",
            known: None,
            replies: &[seed(FOREIGN)],
            chosen: Chosen::SoFar(seed(FOREIGN)),
        },
        Case {
            situation: "the second seed disagrees",
            known: None,
            replies: &[seed(FOREIGN), seed(OURS)],
            chosen: Chosen::Nothing,
        },
        Case {
            situation: "the third seed decides",
            known: None,
            replies: &[seed(FOREIGN), seed(OURS), seed(OURS)],
            chosen: Chosen::Final(seed(OURS)),
        },
    ];

    const fn healthy(masters: &'static [&'static str]) -> Reply {
        Reply {
            masters,
            is_seed: false,
            has_quorum: true,
            has_all_slots: true,
        }
    }

    const fn seed(mut reply: Reply) -> Reply {
        reply.is_seed = true;
        reply
    }

    const fn without_quorum(mut reply: Reply) -> Reply {
        reply.has_quorum = false;
        reply
    }

    const fn lacking_slots(mut reply: Reply) -> Reply {
        reply.has_all_slots = false;
        reply
    }

    /// Writes a reply as Redis would, and parses it.
    fn view(reply: Reply) -> View {
        let slots = if reply.has_all_slots { 16_384 } else { 16_000 };
        let bulk = |text: &str| Value::BulkString(text.into());
        let slot = |index: usize| i64::try_from(index * slots / reply.masters.len()).unwrap();

        let mut ranges = Vec::new();
        let mut nodes = String::new();
        for (index, id) in reply.masters.iter().enumerate() {
            let master = vec![bulk(&id.to_lowercase()), Value::Int(1), bulk(id)];
            let [first, last] = [slot(index), slot(index + 1) - 1].map(Value::Int);
            ranges.push(Value::Array(vec![first, last, Value::Array(master)]));

            let is_lost = index > 0 && !reply.has_quorum;
            let flags = if is_lost { "master,fail?" } else { "master" };
            nodes += &format!("{id} {id}:1@2 {flags} - 0 0 1 connected 0-1\n");
        }

        let source = Address::new("asked", 1);
        let slot_map = SlotMap::read(&Value::Array(ranges), &source);
        View::new(slot_map.unwrap(), &nodes, reply.is_seed)
    }

    fn chosen(known: &Members, replies: &[Reply]) -> Chosen {
        let views = Vec::from_iter(replies.iter().copied().map(view));
        let Some(choice) = choose(known, &views, SEEDS) else {
            return Chosen::Nothing;
        };

        let is_chosen = |view: &View| std::ptr::eq(view, choice.view);
        let reply = replies[views.iter().position(is_chosen).unwrap()];
        if choice.is_final {
            Chosen::Final(reply)
        } else {
            Chosen::SoFar(reply)
        }
    }

    #[test]
    fn the_choice_is_the_same_in_each_order() {
        for case in CASES {
            let known = case.known.map(|known| view(known).members);
            let known = known.unwrap_or_default();
            let mut replies = case.replies.to_vec();

            for _ in 0..replies.len() {
                replies.rotate_left(1);
                assert_eq!(chosen(&known, &replies), case.chosen, "{}", case.situation);
            }
        }
    }
}
