//! A session as it is stored: its packed record, from which calls are answered, and the stamps and
//! registers that a record cannot hold.
//!
//! Nodes merge a session as a [`Live`]: a set of *registers*, fields that each merge on their own,
//! many by the [`Stamp`] of their last write. A *part* is a `Live` with only some of them, as a
//! change sends it. A [`Record`] has just the current values, so packing splits a `Live` into the
//! record, the stamps of its values, and the [rest](rest_of). Unpacking joins the three again.

use session_core::store::record::Header;
use session_core::store::{Ended, REMEMBERED, Record, Timestamp};

use super::clock::seconds_of;
use crate::state::{Dead, LastChange, Live, Register, Secret, SessionHeader, Stamp, State};
use crate::wire::{Reader, WireError, Writer, read_live, write_live};

/// The stored state of one id.
#[derive(Clone, Debug)]
pub(crate) enum Row {
    /// A session, which may have expired.
    Live(Packed),
    /// Parts of a session whose header has not arrived yet.
    Part(Box<Live>),
    /// The end of a session.
    Dead(Tombstone),
}

/// A session, packed to save memory.
#[derive(Clone, Debug)]
pub(crate) struct Packed {
    pub(crate) record: Record,
    extra: Extra,
}

/// The part of a session that its record cannot hold.
#[derive(Clone, Debug)]
enum Extra {
    /// All registers have this stamp, because nobody has changed the session yet.
    One(Stamp),
    /// The stamps of the header, the latest change, each secret and each entry, in the order of the
    /// record. They are followed by the registers that a record cannot hold, in the wire format;
    /// usually there are none.
    Packed(Box<[u8]>),
}

/// The end of a session.
#[derive(Clone, Debug)]
pub(crate) struct Tombstone {
    // The fields of `Dead`. Its padding would make every row a word longer.
    pub(crate) until: Timestamp,
    pub(crate) is_replaced: bool,
    /// The creation of the session, in the unit of the horizon. 0 if it is unknown, and
    /// `BEYOND_HORIZON` if it does not matter.
    pub(crate) created: u32,
    /// The time at which this replica learned of the end, in the unit of [`Stamp::time`].
    pub(crate) time: u64,
    /// The instant of the end and the session's secrets. Dropped after a minute.
    pub(crate) ended: Option<Box<Ended>>,
}

/// Returns the creation of a session in the unit of the horizon, or 0 if this part does not say.
pub(super) fn creation_of(live: &Live) -> u32 {
    match &live.header {
        Some(header) => seconds_of(header.stamp.time),
        None => live.creation_note().unwrap_or_default(),
    }
}

impl Row {
    pub(crate) fn pack(live: Live) -> Self {
        match Packed::new(&live) {
            Some(packed) => Self::Live(packed),
            None => Self::Part(Box::new(live)),
        }
    }

    pub(crate) fn state(&self) -> State {
        match self {
            Self::Live(packed) => State::Live(Box::new(packed.unpack())),
            Self::Part(live) => State::Live(live.clone()),
            Self::Dead(tombstone) => State::Dead(tombstone.dead()),
        }
    }

    /// Returns the deadline with which the session was created. The current one may be earlier, but
    /// a copy on a node that has missed that change could live until then.
    pub(crate) fn until(&self) -> Timestamp {
        match self {
            Self::Live(packed) => packed.until(),
            Self::Part(live) => live.until,
            Self::Dead(tombstone) => tombstone.until,
        }
    }

    pub(crate) const fn record(&self) -> Option<&Record> {
        match self {
            Self::Live(packed) => Some(&packed.record),
            Self::Part(_) | Self::Dead(_) => None,
        }
    }
}

impl Tombstone {
    pub(crate) const fn dead(&self) -> Dead {
        Dead {
            until: self.until,
            is_replaced: self.is_replaced,
        }
    }

    /// Returns the details of the end, unless they are too old.
    pub(crate) fn remembered(&self, now: Timestamp) -> Option<&Ended> {
        self.ended
            .as_deref()
            .filter(|ended| now < ended.at + REMEMBERED)
    }
}

/// Writes the distinct stamps, usually one, and if there are several, the index of each register's
/// stamp.
fn write_stamps(stamps: &[Stamp], writer: &mut Writer) {
    let mut distinct = stamps.to_vec();
    distinct.sort_unstable();
    distinct.dedup();

    writer.len(distinct.len());
    for stamp in &distinct {
        writer.stamp(*stamp);
    }
    if distinct.len() > 1 {
        for stamp in stamps {
            writer.len(distinct.binary_search(stamp).unwrap_or_default());
        }
    }
}

/// Reads the stamps of this number of registers.
fn read_stamps(reader: &mut Reader<'_>, registers: usize) -> Result<Vec<Stamp>, WireError> {
    let count = reader.len()?;
    let distinct = (0..count)
        .map(|_| reader.stamp())
        .collect::<Result<Vec<_>, _>>()?;

    let read_next = |_| {
        let index = if count > 1 {
            usize::try_from(reader.number()?).unwrap_or(usize::MAX)
        } else {
            0
        };
        Ok(distinct.get(index).copied().unwrap_or_default())
    };
    (0..registers).map(read_next).collect()
}

impl Packed {
    /// Packs a session. `None` if its header has not arrived.
    fn new(live: &Live) -> Option<Self> {
        let record = live.record()?;
        let secrets_in_record = live.secrets.shown();
        let created = live.header.as_ref()?.stamp;

        let mut stamps = vec![created, live.change.stamp];
        stamps.extend(secrets_in_record.iter().map(|secret| secret.issued));
        let present = live
            .entries
            .values()
            .filter(|register| register.value.is_some());
        stamps.extend(present.map(|register| register.stamp));

        let rest = rest_of(live, &record, &secrets_in_record);
        let extra = if rest.is_empty() && stamps.iter().all(|stamp| *stamp == created) {
            Extra::One(created)
        } else {
            let mut extra = Writer::default();
            write_stamps(&stamps, &mut extra);
            extra.bytes(&rest);
            Extra::Packed(extra.into_bytes().into())
        };
        Some(Self { record, extra })
    }

    /// Returns the stamps, and the encoded registers that the record cannot hold. This replica has
    /// written both, so decoding does not fail.
    fn extra(&self) -> (Vec<Stamp>, &[u8]) {
        // The header and the latest change, then the secrets (a record's slots) and the entries.
        let registers = 2 + self.record.slots().count() + self.record.entries().count();
        match &self.extra {
            Extra::One(stamp) => (vec![*stamp; registers], &[]),
            Extra::Packed(extra) => {
                let mut reader = Reader::new(extra);
                let stamps = read_stamps(&mut reader, registers).unwrap_or_default();
                (stamps, reader.rest())
            }
        }
    }

    /// Returns the stamp of the session's creation.
    pub(crate) fn created(&self) -> Stamp {
        let (stamps, _) = self.extra();
        stamps.first().copied().unwrap_or_default()
    }

    /// Returns the record as the limit on sessions counts it: without its entries, and with the
    /// predecessor of its sign-in, even if the end of that one has been confirmed since.
    ///
    /// It never counts as abandoned: nodes may disagree on that, and end different sessions.
    pub(crate) fn at_sign_in(&self) -> Record {
        let header = Header {
            last_seen_at: Timestamp::MAX,
            predecessor: self.unpack().header.and_then(|header| header.predecessor),
            ..self.record.header()
        };
        Record::from_entries(&header, &[]).unwrap_or_else(|_| self.record.clone())
    }

    pub(crate) fn unpack(&self) -> Live {
        // The stamps are in the order in which `new` has written them.
        let (stamps, rest) = self.extra();
        let mut stamps = stamps.into_iter();
        let mut next_stamp = || stamps.next().unwrap_or_default();
        let created = next_stamp();
        let changed = next_stamp();
        let mut live = registers_of(&self.record, created, next_stamp);

        // Whatever a record cannot hold is stored as a part, and merged like one.
        if !rest.is_empty()
            && let Ok(rest) = read_live(&mut Reader::new(rest))
        {
            live.merge(&rest);
        }

        // The latest change is only stored if its revision differs from the record's. Usually it
        // has produced the record as it is, and can be derived from it.
        if live.change == LastChange::default() {
            live.change = LastChange {
                stamp: changed,
                revision: self.record.revision().to_u64(),
                content: live.content(),
            };
        }
        live
    }

    /// Returns the deadline with which the session was created. The current one may be earlier, but
    /// a copy on a node that has missed that change could live until then.
    pub(crate) fn until(&self) -> Timestamp {
        let (_, rest) = self.extra();
        let deadline = self.record.deadline();
        if !rest.is_empty()
            && let Ok(rest) = read_live(&mut Reader::new(rest))
        {
            return rest.until.max(deadline);
        }
        deadline
    }

    pub(crate) fn len(&self) -> usize {
        let extra = match &self.extra {
            Extra::One(_) => 0,
            Extra::Packed(extra) => extra.len(),
        };
        self.record.as_bytes().len() + extra
    }
}

/// Returns the registers that a record holds. `next_stamp` gives the stamp of each secret, then of
/// each entry.
pub(super) fn registers_of(
    record: &Record,
    created: Stamp,
    mut next_stamp: impl FnMut() -> Stamp,
) -> Live {
    let header = record.header();
    let mut live = Live::empty(header.deadline);
    live.deadline = header.deadline;
    live.last_seen = header.last_seen_at;
    live.header = Some(SessionHeader {
        stamp: created,
        created_at: header.created_at,
        idle: header.idle,
        renewal: header.renewal,
        owner: header.owner,
        predecessor: header.predecessor,
    });

    for slot in record.slots() {
        let issued = next_stamp();
        live.secrets.list.push(Secret { issued, slot });
    }
    for (name, value) in record.entries() {
        let stamp = next_stamp();
        let value = Some(value.into());
        // The names in a record are valid.
        if let Ok(name) = name.parse() {
            live.entries.insert(name, Register { stamp, value });
        }
    }
    live
}

/// Encodes the registers of `live` that its record cannot hold. Empty if there are none.
fn rest_of(live: &Live, record: &Record, secrets_in_record: &[Secret]) -> Box<[u8]> {
    let mut rest = Live::empty(live.until);

    // Once the predecessor's end is confirmed, the record no longer names it. The header does.
    if live.is_settled {
        rest.is_settled = true;
        rest.header.clone_from(&live.header);
    }

    // A record has no field for the revokes that spare the session, for the stamp of its last
    // clear, or for the registers that are kept as plain bytes.
    rest.seen.clone_from(&live.seen);
    rest.cleared = live.cleared;
    rest.opaque.clone_from(&live.opaque);

    // Removed entries keep their stamps, so that an older write cannot bring them back.
    rest.entries = live
        .entries
        .iter()
        .filter(|(_, register)| register.value.is_none())
        .map(|(name, register)| (name.clone(), register.clone()))
        .collect();

    // A record holds at most four secrets.
    rest.secrets.clone_from(&live.secrets);
    rest.secrets
        .list
        .retain(|secret| !secrets_in_record.contains(secret));

    // If the revisions are equal, `unpack` derives the latest change from the record.
    if record.revision().to_u64() != live.change.revision {
        rest.change = live.change;
    }

    if rest == Live::empty(live.until) && live.until == record.deadline() {
        return Box::default();
    }
    let mut writer = Writer::default();
    write_live(&rest, &mut writer);
    writer.into_bytes().into()
}
