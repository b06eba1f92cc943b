//! The ledger of the customers' steps, errors and mishaps during the day.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU32, Ordering};

use super::shop::Items;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Phase {
    #[default]
    LastRelease,
    Upgrade,
    Today,
    Rollback,
    Closed,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    SignIn,
    SignOut,
    Add,
    Pay,
    Refresh,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Event {
    /// A customer has succeeded in a step.
    Done(Step),
    /// A page or a reply has asked them to try again.
    Error,
    WrongfulSignOut,
    /// They were signed in again after a sign-out.
    UndoneSignOut,
    /// Items have left a cart. They are lost unless they are paid for.
    LeftCart(Items),
    /// The bank has confirmed a payment, for which the customer had reviewed other items.
    WrongOrder,
}

#[derive(Debug)]
pub(super) struct Entry {
    /// The phases in which the customer's step has begun and ended.
    pub(super) phases: [Phase; 2],
    pub(super) event: Event,
    /// `true` if a visitor's first write was under way, whose cookie may come late.
    pub(super) has_late_cookie: bool,
    /// The customer's last steps.
    pub(super) story: String,
}

impl Entry {
    /// Returns `true` if only today's servers can have had a part in it.
    pub(super) fn is_todays(&self) -> bool {
        self.phases == [Phase::Today; 2]
    }

    pub(super) const fn is_mishap(&self) -> bool {
        !matches!(self.event, Event::Done(_) | Event::Error)
    }
}

#[derive(Default)]
pub(super) struct Ledger {
    phase: Mutex<Phase>,
    entries: Mutex<Vec<Entry>>,
    last_item: AtomicU32,
}

impl Ledger {
    pub(super) fn begin(&self, phase: Phase) {
        *self.phase.lock().unwrap() = phase;
    }

    pub(super) fn phase(&self) -> Phase {
        *self.phase.lock().unwrap()
    }

    /// Returns an item that nobody has put into a cart yet.
    pub(super) fn new_item(&self) -> u32 {
        self.last_item.fetch_add(1, Ordering::Relaxed)
    }

    pub(super) fn add(&self, entry: Entry) {
        self.entries.lock().unwrap().push(entry);
    }

    /// Prints the day, and returns its entries.
    pub(super) fn close(&self, payments: &[Items]) -> Vec<Entry> {
        let paid: Items = payments.iter().flatten().copied().collect();
        let mut entries = std::mem::take(&mut *self.entries.lock().unwrap());
        entries.retain(|entry| !matches!(&entry.event, Event::LeftCart(it) if it.is_subset(&paid)));

        let mut table = BTreeMap::<Phase, [usize; 6]>::new();
        for entry in &entries {
            table.entry(entry.phases[0]).or_default()[entry.event.column()] += 1;
        }
        let mut text = "steps, errors, wrongful sign-outs, undone sign-outs, lost carts, \
                        wrong orders:\n"
            .to_owned();
        for (phase, counts) in table {
            let _ = writeln!(text, "{counts:5?} {phase:?}");
        }

        for mishap in entries.iter().filter(|entry| entry.is_mishap()) {
            let Entry { phases, event, .. } = mishap;
            let _ = writeln!(text, "{phases:?}, {event:?}: {}", mishap.story);
        }
        println!("{text}{} payments", payments.len());
        entries
    }
}

impl Event {
    const fn column(&self) -> usize {
        match self {
            Self::Done(_) => 0,
            Self::Error => 1,
            Self::WrongfulSignOut => 2,
            Self::UndoneSignOut => 3,
            Self::LeftCart(_) => 4,
            Self::WrongOrder => 5,
        }
    }
}
