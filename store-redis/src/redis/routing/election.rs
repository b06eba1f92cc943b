//! The choice of the master among those that sentinels name. It does no I/O.
//!
//! Redis's [client specification] believes the first sentinel that answers. But a wrong master
//! signs everybody out, and confirms sign-outs that end nothing. So every sentinel has a vote, and
//! these rules apply in order. Each is followed by the case that it is for.
//!
//! 1. **If every sentinel that still answers [lost the last vote](is_outvoted), the current master
//!    stays while it answers.** One of three sentinels names an empty server, and then the other
//!    two fail.
//! 2. **The highest [configuration epoch] wins.** A failover has just happened, and only the
//!    sentinel that led it names the new master. If an ACL hides any epoch, the master to which a
//!    sentinel has switched most recently wins instead.
//! 3. **Then the most votes win.** A pod comes back empty and monitors itself, while all epochs
//!    are still 0.
//! 4. **Then the current master wins.** Two sentinels disagree, and the third is down.
//! 5. **A winner that does not answer as a master is passed over.** A sentinel is left from an
//!    earlier deployment, with a high epoch and a dead address.
//!
//!    But it is never passed over if all sentinels name it, or if it is [known to have the
//!    sessions](is_established). The real master restarts while one sentinel names an empty server,
//!    and an outage is better than signing everybody out.
//! 6. **A tie chooses nobody.** The store starts while two sentinels name two live masters, and
//!    either may be the empty one.
//!
//!    But two addresses of one master are no tie. One sentinel knows a pod by its name, and another
//!    by its IP address.
//!
//! [client specification]: https://redis.io/docs/latest/develop/reference/sentinel-clients/
//! [configuration epoch]: https://redis.io/docs/latest/operate/oss_and_stack/management/sentinel/#configuration-epochs

use std::cmp::Reverse;
use std::collections::HashMap;

use session_core::store::wait::Deadline;

use crate::redis::address::Address;

/// A sentinel's answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Report {
    pub(super) master: Address,
    /// The `config-epoch`, which each failover raises. `None` if the sentinel's ACL hides it.
    pub(super) epoch: Option<u64>,
    /// The number of other sentinels that it knows. The choice does not depend on it.
    pub(super) other_sentinels: u64,
    /// The time until which the sentinel's switch to this master counts as recent, if it does.
    pub(super) recent_switch_until: Option<Deadline>,
    /// `true` if this answer was [outvoted](is_outvoted) at the last choice.
    pub(super) was_outvoted: bool,
}

/// The result of probing an address.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Probed {
    /// A master, with its `master_replid` if that is known.
    Master(Option<String>),
    NoMaster,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Choice {
    Master(Address),
    /// The caller must probe this address, and then call [`choose`] again.
    Probe(Address),
    /// Two masters have equal claims, or none answers.
    Undecided,
}

/// The claim of an address: rules 2 to 4. The fields are compared in their order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    /// The highest one in the current reports. Earlier reports do not count, because sentinels
    /// that are replaced begin again at 0.
    epoch: u64,
    /// Set only if epochs are hidden. The later it is, the more recent was the switch.
    recent_switch_until: Option<Deadline>,
    votes: usize,
    is_current: bool,
}

/// Applies the rules. `current` is the last master, and `probed` has the results of the probes so
/// far.
pub(super) fn choose(
    reports: &[Report],
    current: Option<&Address>,
    probed: &HashMap<Address, Probed>,
) -> Choice {
    // Rule 1: a sentinel that was wrong does not become right when the others fail.
    if let Some(current) = current
        && reports.iter().all(|report| report.was_outvoted)
    {
        match probed.get(current) {
            None => return Choice::Probe(current.clone()),
            Some(Probed::Master(_)) => return Choice::Master(current.clone()),
            Some(Probed::NoMaster) => {}
        }
    }

    let mut chosen: Option<(Rank, &Address)> = None;
    for (rank, address) in ranking(reports, current) {
        // After the winner, only addresses of the same rank matter.
        if chosen.is_some_and(|(best, _)| rank < best) {
            break;
        }

        // Rule 5: a disputed address must prove that it is a master.
        let is_unanimous = rank.votes == reports.len();
        if !is_unanimous && !is_established(address, rank, reports) {
            match probed.get(address) {
                None => return Choice::Probe(address.clone()),
                Some(Probed::Master(_)) => {}
                Some(Probed::NoMaster) => continue,
            }
        }

        let Some((_, first)) = chosen else {
            chosen = Some((rank, address));
            continue;
        };

        // Rule 6: the replication id shows whether two addresses lead to one master.
        match (probed.get(first), probed.get(address)) {
            (None, _) => return Choice::Probe(first.clone()),
            (_, None) => return Choice::Probe(address.clone()),
            (Some(one @ Probed::Master(Some(_))), Some(other)) if one == other => {}
            _ => return Choice::Undecided,
        }
    }
    chosen.map_or(Choice::Undecided, |(_, master)| {
        Choice::Master(master.clone())
    })
}

/// Returns whether an address is known to have the sessions: no other has more votes, and a
/// failover has elected it, or the store uses it.
fn is_established(address: &Address, rank: Rank, reports: &[Report]) -> bool {
    let has_most_votes = reports
        .iter()
        .all(|report| votes(&report.master, reports) <= rank.votes);

    // An address that has lost does not become established when the majority splits or shrinks.
    let mut supporters = reports.iter().filter(|report| report.master == *address);
    let has_lost = supporters.all(|report| report.was_outvoted);

    has_most_votes && (rank.epoch > 0 || rank.is_current) && !has_lost
}

/// Returns whether a report names another master than the `chosen` one, and has no more votes.
///
/// A majority that has lost to a higher epoch is not outvoted. It may consist of new sentinels,
/// which must be believed once the last old one is gone.
pub(super) fn is_outvoted(report: &Report, reports: &[Report], chosen: &Address) -> bool {
    match votes(chosen, reports) {
        // Rule 1 has kept a master that no sentinel names, so there was no new vote.
        0 => report.was_outvoted,
        winners => report.master != *chosen && votes(&report.master, reports) <= winners,
    }
}

fn votes(master: &Address, reports: &[Report]) -> usize {
    let supporters = reports.iter().filter(|report| report.master == *master);
    supporters.count()
}

/// The addresses that the sentinels name, with the highest rank first.
fn ranking<'a>(reports: &'a [Report], current: Option<&Address>) -> Vec<(Rank, &'a Address)> {
    let has_epochs = reports.iter().all(|report| report.epoch.is_some());

    let mut ranks = HashMap::<&Address, Rank>::new();
    for report in reports {
        let rank = ranks.entry(&report.master).or_default();
        rank.votes += 1;
        rank.is_current = current == Some(&report.master);
        if has_epochs {
            rank.epoch = rank.epoch.max(report.epoch.unwrap_or_default());
        } else {
            rank.recent_switch_until = rank.recent_switch_until.max(report.recent_switch_until);
        }
    }

    let mut ranking = Vec::from_iter(ranks.into_iter().map(|(address, rank)| (rank, address)));
    // Equal ranks have a fixed order, so that the feed and the calls choose the same address.
    ranking.sort_by_key(|(rank, address)| (Reverse(*rank), address.to_string()));
    ranking
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    struct Case {
        situation: &'static str,
        reports: Vec<Report>,
        current: Option<&'static str>,
        /// The hosts that answer as a master, each with its own data.
        live_masters: &'static [&'static str],
        chosen: Option<&'static str>,
    }

    fn cases() -> Vec<Case> {
        vec![
            Case {
                situation: "all agree",
                reports: vec![names("a", 0), names("a", 0), names("a", 0)],
                current: None,
                live_masters: &[],
                chosen: Some("a"),
            },
            Case {
                situation: "a single sentinel",
                reports: vec![names("b", 0)],
                current: Some("a"),
                live_masters: &["a", "b"],
                chosen: Some("b"),
            },
            Case {
                situation: "all were replaced",
                reports: vec![names("b", 0), names("b", 0), names("b", 0)],
                current: Some("a"),
                live_masters: &["a", "b"],
                chosen: Some("b"),
            },
            Case {
                situation: "one is not configured",
                reports: vec![names("b", 0), names("a", 0), names("a", 0)],
                current: None,
                live_masters: &["a"],
                chosen: Some("a"),
            },
            Case {
                situation: "two are not configured",
                reports: vec![names("b", 0), names("b", 0), names("a", 0)],
                current: None,
                live_masters: &["a"],
                chosen: Some("a"),
            },
            Case {
                situation: "one monitors itself",
                reports: vec![names("b", 0), names("a", 0), names("a", 0)],
                current: None,
                live_masters: &["a", "b"],
                chosen: Some("a"),
            },
            Case {
                situation: "two came back empty",
                reports: vec![names("b", 0), names("b", 0), names("a", 1)],
                current: None,
                live_masters: &["a", "b"],
                chosen: Some("a"),
            },
            Case {
                situation: "one is partitioned",
                reports: vec![names("a", 0), names("b", 1), names("b", 1)],
                current: Some("a"),
                live_masters: &["a", "b"],
                chosen: Some("b"),
            },
            Case {
                situation: "a failover begins",
                reports: vec![names("a", 3), names("a", 3), names("b", 4)],
                current: Some("a"),
                live_masters: &["a", "b"],
                chosen: Some("b"),
            },
            Case {
                situation: "one is left from before",
                reports: vec![names("b", 9), names("a", 0), names("a", 0)],
                current: None,
                live_masters: &["a"],
                chosen: Some("a"),
            },
            Case {
                situation: "one is left from before, and one of the others fails",
                reports: vec![outvoted(names("b", 9)), names("a", 0)],
                current: Some("a"),
                live_masters: &["a"],
                chosen: Some("a"),
            },
            Case {
                situation: "one is left from before, and the others switch",
                reports: vec![outvoted(names("b", 9)), names("a", 0), names("c", 0)],
                current: Some("a"),
                live_masters: &["a", "c"],
                chosen: Some("a"),
            },
            Case {
                situation: "the master restarts",
                reports: vec![names("a", 0), names("a", 0), names("b", 0)],
                current: Some("a"),
                live_masters: &["b"],
                chosen: Some("a"),
            },
            Case {
                situation: "the elected master is down",
                reports: vec![names("a", 1), names("b", 0)],
                current: None,
                live_masters: &["b"],
                chosen: Some("a"),
            },
            Case {
                situation: "a tie",
                reports: vec![names("a", 0), names("b", 0)],
                current: None,
                live_masters: &["a", "b"],
                chosen: None,
            },
            Case {
                situation: "a tie with the current one",
                reports: vec![names("a", 0), names("b", 0)],
                current: Some("a"),
                live_masters: &["a", "b"],
                chosen: Some("a"),
            },
            Case {
                situation: "a tie with a dead address",
                reports: vec![names("a", 0), names("b", 0)],
                current: None,
                live_masters: &["a"],
                chosen: Some("a"),
            },
            Case {
                situation: "no master answers",
                reports: vec![names("a", 0), names("a", 0), names("b", 0)],
                current: None,
                live_masters: &[],
                chosen: None,
            },
            Case {
                situation: "a failover without epochs",
                reports: vec![
                    without_epoch("a"),
                    without_epoch("a"),
                    just_switched(without_epoch("b")),
                ],
                current: Some("a"),
                live_masters: &["a", "b"],
                chosen: Some("b"),
            },
            Case {
                situation: "one epoch is hidden",
                reports: vec![names("b", 5), without_epoch("a"), names("a", 0)],
                current: None,
                live_masters: &["a", "b"],
                chosen: Some("a"),
            },
            Case {
                situation: "only the outvoted one is left",
                reports: vec![outvoted(names("b", 0))],
                current: Some("a"),
                live_masters: &["a", "b"],
                chosen: Some("a"),
            },
            Case {
                situation: "only the outvoted one is left, and only its master answers",
                reports: vec![outvoted(names("b", 0))],
                current: Some("a"),
                live_masters: &["b"],
                chosen: Some("b"),
            },
        ]
    }

    /// The report of a sentinel that names this master since this epoch.
    fn names(master: &str, epoch: u64) -> Report {
        Report {
            epoch: Some(epoch),
            ..without_epoch(master)
        }
    }

    fn without_epoch(master: &str) -> Report {
        Report {
            master: Address::new(master, 1),
            epoch: None,
            other_sentinels: 0,
            recent_switch_until: None,
            was_outvoted: false,
        }
    }

    fn just_switched(mut report: Report) -> Report {
        report.recent_switch_until = Some(Deadline::after(Duration::MAX));
        report
    }

    fn outvoted(mut report: Report) -> Report {
        report.was_outvoted = true;
        report
    }

    /// Answers the probes, and returns the host that is chosen.
    fn elect(case: &Case) -> Option<Box<str>> {
        let current = case.current.map(|host| Address::new(host, 1));
        let mut probed = HashMap::new();

        loop {
            match choose(&case.reports, current.as_ref(), &probed) {
                Choice::Master(master) => return Some(master.host),
                Choice::Undecided => return None,
                Choice::Probe(address) => {
                    let found = if case.live_masters.contains(&&*address.host) {
                        Probed::Master(Some(address.host.to_string()))
                    } else {
                        Probed::NoMaster
                    };
                    assert_eq!(probed.insert(address, found), None, "{}", case.situation);
                }
            }
        }
    }

    #[test]
    fn the_choice_is_the_same_in_each_order() {
        for mut case in cases() {
            for _ in 0..case.reports.len() {
                case.reports.rotate_left(1);
                assert_eq!(elect(&case).as_deref(), case.chosen, "{}", case.situation);
            }
        }
    }
}
