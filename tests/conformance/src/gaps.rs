//! The promises that a run has not checked, for its closing report.

use std::fmt;

/// A promise that ignored cases leave unchecked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Gap {
    /// The reason with which its cases are ignored.
    pub(crate) reason: &'static str,
    promise: &'static str,
    /// The harm that a fault there would do to users.
    risk: &'static str,
    remedy: &'static str,
}

/// The gravest first.
const ALL: &[Gap] = &[
    UNOPENED,
    SECOND_HANDLE,
    SECOND_PROCESS,
    ONE_ADDRESS,
    LIGHT_LOAD,
    EVENTUAL,
    PROXY,
    NO_PORT,
    BYPASSED,
    REFUSALS,
    NOTHING_REFUSED,
    CROWD,
    NO_ACKNOWLEDGEMENT,
    LONG_TIMEOUT,
    RUNNING_CLOCK,
    TEST_CLOCK,
    NEIGHBOUR,
    OUTAGES,
    SOME_OUTAGES,
    WORKERS,
    PURGE,
    BOUNDED,
];

pub(crate) const UNOPENED: Gap = Gap {
    reason: "the store did not open",
    promise: "The whole contract, because the store did not open",
    risk: "any",
    remedy: "see the failure above",
};

pub(crate) const SECOND_HANDLE: Gap = Gap {
    reason: "it needs another handle to the same sessions: Opened::with_handle",
    promise: "Two handles share their sessions and locks (clause 16)",
    risk: "a signed-out cookie still works",
    remedy: "use Suite::on_server or Suite::in_file, or add Opened::with_handle",
};

pub(crate) const SECOND_PROCESS: Gap = Gap {
    reason: "it needs a second process: Suite::on_server or Suite::in_file, run by Suite::main",
    promise: "Locks hold between processes, if several can open the store (clauses 4, 5, 11, 12)",
    risk: "sign-outs are undone, and one-time links work twice",
    remedy: "use Suite::on_server or Suite::in_file",
};

pub(crate) const ONE_ADDRESS: Gap = Gap {
    reason: "the suite has one address",
    promise: "Reads and locks hold across nodes, if the database has several (clauses 3, 10 to 12)",
    risk: "a device outlives \"sign out everywhere\"",
    remedy: "give Suite::on_server one node, and Suite::nodes the others",
};

pub(crate) const LIGHT_LOAD: Gap = Gap {
    reason: "the suite has only its own load",
    promise: "Reads are current on a node that lags far behind (clauses 3, 10, 12)",
    remedy: "add Suite::busy_with",
    ..ONE_ADDRESS
};

pub(crate) const EVENTUAL: Gap = Gap {
    reason: "it requires handles that see each other's writes immediately",
    promise: "Eventually consistent nodes agree, also after a network failure (clause 17)",
    risk: "a signed-out cookie works on another node",
    remedy: "add tests of your own with Suite::case",
};

pub(crate) const PROXY: Gap = Gap {
    reason: "it needs the address of the server: Suite::on_server",
    promise: "Outcomes are true when the connection to a server breaks (clauses 3, 6, 16)",
    risk: "an outage signs users out, or a write is lost or applied twice",
    remedy: "use Suite::on_server",
};

pub(crate) const NO_PORT: Gap = Gap {
    reason: "the proxy needs an address with one host and a port",
    remedy: "give an address with one host and an explicit port",
    ..PROXY
};

pub(crate) const BYPASSED: Gap = Gap {
    reason: "the store bypasses the suite's proxy",
    remedy: "THE STORE BYPASSES THE PROXY. Open the address that the suite passes, \
             and turn off the driver's server discovery",
    ..PROXY
};

pub(crate) const REFUSALS: Gap = Gap {
    reason: "it needs a server that refuses on demand: Suite::refusing",
    promise: "A request that the server throttles or refuses is an error (clauses 3, 6)",
    risk: "a failed read is mistaken for \"no rows\", so a confirmed revoke ends nothing",
    remedy: "on a server, add Suite::refusing",
};

pub(crate) const NOTHING_REFUSED: Gap = Gap {
    reason: "every call succeeded while the server should have been refusing requests",
    remedy: "make the switch passed to Suite::refusing fail the store's requests",
    ..REFUSALS
};

pub(crate) const CROWD: Gap = Gap {
    reason: "the store returned an error for a user with over 1,000 sessions",
    promise: "Lists and revokes of over 1,000 sessions (clauses 10, 12)",
    risk: "a user with that many sessions cannot be signed out everywhere",
    remedy: "raise the database's limits or the store's timeout, or tell applications the limit",
};

pub(crate) const NO_ACKNOWLEDGEMENT: Gap = Gap {
    reason: "no other handle could read a write while its reply was held",
    promise: "A write whose reply is lost times out, and is not repeated (clauses 6, 16)",
    risk: "a sign-out is undone, or an update is applied twice",
    remedy: "let reads go on while another handle holds a lock",
};

pub(crate) const LONG_TIMEOUT: Gap = Gap {
    reason: "it would wait for the store's timeout, which is over 30 s",
    promise: "Every call ends within its timeout (clause 16)",
    risk: "requests hang when the server does",
    remedy: "open the store with a timeout of at most 30 s",
};

pub(crate) const RUNNING_CLOCK: Gap = Gap {
    reason: "it needs the real clock, but the store uses a test clock",
    promise: "What needs the real clock: expiry, a second process, broken connections",
    risk: "sessions never expire, or sign-outs are undone",
    remedy: "also run a suite without Suite::clock",
};

pub(crate) const TEST_CLOCK: Gap = Gap {
    reason: "it needs a test clock: Suite::clock",
    promise: "Exact times, and what takes minutes: tombstones, tickets, renewals (clauses 7 to 13)",
    risk: "an old cookie or a revoked sign-in is accepted later on",
    remedy: "also run a suite with Suite::clock",
};

pub(crate) const NEIGHBOUR: Gap = Gap {
    reason: "it needs another store on the same server: Suite::neighbour",
    promise: "Stores with different prefixes or schemas are isolated (clause 15)",
    risk: "one application accepts or ends the sessions of another",
    remedy: "add Suite::neighbour or Suite::neighbour_at",
};

pub(crate) const OUTAGES: Gap = Gap {
    reason: "it needs the server or the file of the store: Suite::surroundings",
    promise: "Restarts, failovers, full disks, damaged rows, idle connections, crashed clients",
    risk: "sessions or sign-outs are lost, or errors outlast an outage",
    remedy: "add Suite::surroundings",
};

const SOME_OUTAGES: Gap = Gap {
    reason: "Surroundings::",
    promise: "The outage scenarios that were ignored above",
    remedy: "implement the methods of Surroundings that they name",
    ..OUTAGES
};

pub(crate) const WORKERS: Gap = Gap {
    reason: "it opens the store again, on another runtime: Suite::across_workers",
    promise: "No call depends on another thread's runtime (clause 16)",
    risk: "under actix-web, one busy worker stalls the others",
    remedy: "add Suite::across_workers",
};

pub(crate) const PURGE: Gap = Gap {
    reason: "the store has no PurgeExpired",
    promise: "Expired sessions are removed (clause 18)",
    risk: "the store fills up, unless its server removes them",
    remedy: "implement PurgeExpired",
};

pub(crate) const BOUNDED: Gap = Gap {
    reason: "it needs a store with a bound: Suite::bounded",
    promise: "A store with a size limit refuses visitors first (clause 14)",
    risk: "a flood of visitors locks users out",
    remedy: "add Suite::bounded, if the store has such a limit",
};

/// The limits of every run, each with its risk.
const NEVER_CHECKED: [(&str, &str); 2] = [
    (
        "No set-up checks power cuts, partitions between nodes, locks or clocks that differ between
  machines, locks that expire under their holder, rows that the database evicts by itself, a batch
  that the server refuses in part, or a purge that fails halfway.",
        "Risk: sessions, sign-outs or expiry events are lost. Review these yourself.",
    ),
    (
        "The proxy loses a commit once. If the driver repeats it safely, its error never reaches \
         the store.",
        "Risk: a failed write reports success, or is applied twice. To check: turn that retry off,
  or let the server fail commits.",
    ),
];

/// The gaps of a run.
#[derive(Debug, Default)]
pub(crate) struct Report {
    /// Each with the name of its suite.
    gaps: Vec<(Gap, String)>,
    /// The first words of a promise, and the line that replaces its risk and remedy.
    notes: &'static [(&'static str, &'static str)],
    pub(crate) is_filtered: bool,
    pub(crate) has_ignored_suites: bool,
}

impl Report {
    pub(crate) fn new(notes: &'static [(&'static str, &'static str)]) -> Self {
        for (start, _) in notes {
            let limits = NEVER_CHECKED.map(|(limit, _)| limit);
            let mut known = ALL.iter().map(|gap| gap.promise).chain(limits);
            let is_known = known.any(|promise| promise.starts_with(start));
            assert!(is_known, "no promise begins with {start:?}");
        }
        Self {
            notes,
            ..Self::default()
        }
    }

    /// Notes an ignored case. It leaves no gap if it tests what the store does not promise.
    pub(crate) fn note(&mut self, suite: &str, reason: &str) {
        let gap = ALL.iter().find(|gap| reason.contains(gap.reason));
        self.gaps.extend(gap.map(|gap| (*gap, suite.to_owned())));
    }

    pub(crate) fn has(&self, suite: &str, gap: Gap) -> bool {
        self.gaps.contains(&(gap, suite.to_owned()))
    }

    fn note_on(&self, promise: &str) -> Option<&'static str> {
        let mut notes = self.notes.iter();
        let (_, note) = notes.find(|(start, _)| promise.starts_with(start))?;
        Some(note)
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "Not checked by this run:")?;
        if self.is_filtered {
            writeln!(f, "- The tests that were filtered out.")?;
        }
        if self.has_ignored_suites {
            writeln!(f, "- The stores for which `all_cases` was ignored.")?;
        }

        for gap in ALL {
            let mut suites: Vec<_> = self
                .gaps
                .iter()
                .filter(|(noted, _)| noted == gap)
                .map(|(_, suite)| suite.as_str())
                .collect();
            suites.sort_unstable();
            suites.dedup();

            match suites[..] {
                [] => continue,
                [""] => writeln!(f, "- {}.", gap.promise)?,
                _ => writeln!(f, "- {}.\n  In: {}.", gap.promise, suites.join(", "))?,
            }

            match self.note_on(gap.promise) {
                Some(note) => writeln!(f, "  {note}")?,
                None => writeln!(f, "  Risk: {}. To check: {}.", gap.risk, gap.remedy)?,
            }
        }

        for (limit, risk) in NEVER_CHECKED {
            writeln!(f, "- {limit}\n  {}", self.note_on(limit).unwrap_or(risk))?;
        }
        Ok(())
    }
}
