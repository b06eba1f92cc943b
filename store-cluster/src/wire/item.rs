//! The encoding of items: sessions and fences.
//!
//! `state` defines the types and explains their fields. `replica/row.rs` uses the same encoding in
//! memory, for whatever a record cannot hold.

use session_core::store::record::{
    EntryName, MAX_NAME_BYTES, Owner, SecretHash, SecretState, Slot,
};
use session_core::store::{Subject, Timestamp};

use super::reader::{Reader, WireError};
use super::writer::Writer;
use crate::state::{
    Dead, Fence, Item, LastChange, Live, Register, Revokes, Secret, SessionHeader, Stamp, State,
};

/// The first field number of opaque registers, which a node merges without decoding them.
pub(crate) const FIRST_OPAQUE: u8 = 64;

// The kinds of items.
const SESSION: u8 = 0;
const FENCE: u8 = 1;

// The states of a session. `REPLACED` is an end by a newer cookie of the same client.
const DEAD: u8 = 0;
const LIVE: u8 = 1;
const REPLACED: u8 = 2;

mod field {
    pub(super) const HEADER: u8 = 1;
    pub(super) const DEADLINE: u8 = 2;
    pub(super) const LAST_SEEN: u8 = 3;
    pub(super) const SETTLED: u8 = 4;
    pub(super) const REVOKES: u8 = 5;
    pub(super) const CLEARED: u8 = 6;
    pub(super) const ENTRY: u8 = 7;
    pub(super) const SECRET: u8 = 8;
    pub(super) const UNPRESENTED_FLOOR: u8 = 9;
    pub(super) const FLOOR: u8 = 10;
    pub(super) const CHANGE: u8 = 11;
}

/// Writes the items of one operation, each preceded by its length.
pub(crate) fn write_op(items: &[Item], writer: &mut Writer) {
    for item in items {
        writer.prefixed(|writer| write_item(item, writer));
    }
}

/// Reads the items of one operation. An unknown kind of item is an error, since it could not be
/// forwarded.
pub(crate) fn read_op(reader: &mut Reader<'_>) -> Result<Vec<Item>, WireError> {
    let mut items = Vec::new();
    while !reader.is_empty() {
        items.push(reader.prefixed(read_item)?);
    }
    Ok(items)
}

fn write_item(item: &Item, writer: &mut Writer) {
    match item {
        Item::Session(id, state) => {
            writer.byte(SESSION);
            writer.id(*id);
            write_state(state, writer);
        }
        Item::Fence(subject, fence) => {
            writer.byte(FENCE);
            writer.text(subject.as_str());
            writer.instant(fence.until);
            writer.versions(&fence.revokes.0);
        }
    }
}

fn read_item(reader: &mut Reader<'_>) -> Result<Item, WireError> {
    match reader.byte()? {
        SESSION => Ok(Item::Session(reader.id()?, read_state(reader)?)),
        FENCE => {
            let subject = read_subject(reader)?;
            let until = reader.instant()?;
            let revokes = Revokes(reader.versions()?);
            Ok(Item::Fence(subject, Fence { revokes, until }))
        }
        _ => Err(WireError::Invalid("an unknown item type")),
    }
}

fn write_state(state: &State, writer: &mut Writer) {
    match state {
        State::Dead(dead) => {
            writer.byte(if dead.is_replaced { REPLACED } else { DEAD });
            writer.instant(dead.until);
        }
        State::Live(live) => {
            writer.byte(LIVE);
            write_live(live, writer);
        }
    }
}

fn read_state(reader: &mut Reader<'_>) -> Result<State, WireError> {
    match reader.byte()? {
        kind @ (DEAD | REPLACED) => Ok(State::Dead(Dead {
            until: reader.instant()?,
            is_replaced: kind == REPLACED,
        })),
        LIVE => Ok(State::Live(Box::new(read_live(reader)?))),
        _ => Err(WireError::Invalid("an unknown session state")),
    }
}

/// Reads all fields up to the end of the part.
pub(crate) fn read_live(reader: &mut Reader<'_>) -> Result<Live, WireError> {
    let mut live = Live::empty(reader.instant()?);
    while !reader.is_empty() {
        let field = reader.byte()?;
        reader.prefixed(|body| read_field(&mut live, field, body))?;
    }
    live.secrets.sort();
    Ok(live)
}

pub(crate) fn write_live(live: &Live, writer: &mut Writer) {
    writer.instant(live.until);

    // Each field has its number and its length, and is left out if it is empty: a change of one
    // entry sends little more than that entry.
    let mut put = |field: u8, write: &dyn Fn(&mut Writer)| {
        writer.byte(field);
        writer.prefixed(|writer| write(writer));
    };

    if live.change != LastChange::default() {
        put(field::CHANGE, &|writer| {
            writer.stamp(live.change.stamp);
            writer.fixed(live.change.revision);
            writer.fixed(live.change.content);
        });
    }
    if let Some(header) = &live.header {
        put(field::HEADER, &|writer| write_header(header, writer));
    }
    if live.deadline < Timestamp::MAX {
        put(field::DEADLINE, &|writer| writer.instant(live.deadline));
    }
    if live.last_seen > Timestamp::MIN {
        put(field::LAST_SEEN, &|writer| writer.instant(live.last_seen));
    }
    if live.is_settled {
        put(field::SETTLED, &|_| {});
    }
    if !live.seen.is_empty() {
        put(field::REVOKES, &|writer| writer.versions(&live.seen.0));
    }

    // A removed entry is sent, too: it has to win against older values.
    for (name, register) in &live.entries {
        put(field::ENTRY, &|writer| {
            writer.stamp(register.stamp);
            writer.text(name.as_str());
            writer.flag(register.value.is_some());
            writer.bytes(register.value.as_deref().unwrap_or_default().as_bytes());
        });
    }
    for secret in &live.secrets.list {
        put(field::SECRET, &|writer| write_secret(secret, writer));
    }

    let stamps = [
        (field::CLEARED, live.cleared),
        (field::UNPRESENTED_FLOOR, live.secrets.unpresented_floor),
        (field::FLOOR, live.secrets.floor),
    ];
    for (field, stamp) in stamps {
        if stamp > Stamp::ZERO {
            put(field, &|writer| writer.stamp(stamp));
        }
    }

    // Opaque fields, including those of later releases, pass through unchanged.
    for (kind, value) in &live.opaque {
        put(*kind, &|writer| writer.bytes(value));
    }
}

fn read_field(live: &mut Live, field: u8, reader: &mut Reader<'_>) -> Result<(), WireError> {
    match field {
        field::HEADER => live.header = Some(read_header(reader)?),
        field::DEADLINE => live.deadline = reader.instant()?,
        field::LAST_SEEN => live.last_seen = reader.instant()?,
        field::SETTLED => live.is_settled = true,
        field::REVOKES => live.seen = Revokes(reader.versions()?),
        field::CLEARED => live.cleared = reader.stamp()?,
        field::ENTRY => {
            let stamp = reader.stamp()?;
            let name = EntryName::new(reader.text()?)
                .map_err(|_| WireError::Invalid("an invalid entry name"))?;
            let is_present = reader.flag()?;
            let text = str::from_utf8(reader.rest())
                .map_err(|_| WireError::Invalid("an entry with invalid UTF-8"))?;
            let value = is_present.then(|| text.into());
            live.entries.insert(name, Register { stamp, value });
        }
        field::SECRET => live.secrets.list.push(read_secret(reader)?),
        field::UNPRESENTED_FLOOR => live.secrets.unpresented_floor = reader.stamp()?,
        field::FLOOR => live.secrets.floor = reader.stamp()?,
        field::CHANGE => {
            live.change = LastChange {
                stamp: reader.stamp()?,
                revision: reader.fixed()?,
                content: reader.fixed()?,
            };
        }
        FIRST_OPAQUE.. => {
            live.opaque.insert(field, reader.rest().into());
        }
        _ => return Err(WireError::Invalid("an unknown session field")),
    }
    Ok(())
}

// The bits of a header's first byte, which say which optional fields follow.
const HAS_OWNER: u8 = 1;
const HAS_PREDECESSOR: u8 = 2;
const HAS_IDLE: u8 = 4;
const HAS_RENEWAL: u8 = 8;

fn write_header(header: &SessionHeader, writer: &mut Writer) {
    let flag = |is_set, flag| if is_set { flag } else { 0 };
    writer.byte(
        flag(header.owner.is_some(), HAS_OWNER)
            | flag(header.predecessor.is_some(), HAS_PREDECESSOR)
            | flag(header.idle.is_some(), HAS_IDLE)
            | flag(header.renewal.is_some(), HAS_RENEWAL),
    );

    writer.stamp(header.stamp);
    writer.instant(header.created_at);
    if let Some(owner) = &header.owner {
        writer.text(owner.subject.as_str());
        writer.fixed(owner.nonce);
        writer.number(owner.attempt.into());
    }
    if let Some(id) = header.predecessor {
        writer.id(id);
    }
    for duration in [header.idle, header.renewal].into_iter().flatten() {
        // Durations are encoded as instants, whose range covers every timeout.
        writer.instant(Timestamp::MIN + duration);
    }
}

fn read_header(reader: &mut Reader<'_>) -> Result<SessionHeader, WireError> {
    // The header's layout is fixed. Later releases add fields to the session instead.
    let flags = reader.byte()?;
    if flags & !(HAS_OWNER | HAS_PREDECESSOR | HAS_IDLE | HAS_RENEWAL) != 0 {
        return Err(WireError::Invalid("unknown session header flags"));
    }

    let has = |flag| flags & flag != 0;
    let stamp = reader.stamp()?;
    let created_at = reader.instant()?;
    let owner = if has(HAS_OWNER) {
        Some(Owner {
            subject: read_subject(reader)?,
            nonce: reader.fixed()?,
            attempt: u32::try_from(reader.number()?)
                .map_err(|_| WireError::Invalid("an attempt counter that overflows 32 bits"))?,
        })
    } else {
        None
    };
    let predecessor = has(HAS_PREDECESSOR).then(|| reader.id()).transpose()?;

    // Durations are encoded as instants, whose range covers every timeout.
    let mut duration = || reader.instant().map(|time| time.since(Timestamp::MIN));
    let idle = has(HAS_IDLE).then(&mut duration).transpose()?;
    let renewal = has(HAS_RENEWAL).then(duration).transpose()?;

    Ok(SessionHeader {
        stamp,
        created_at,
        idle,
        renewal,
        owner,
        predecessor,
    })
}

fn read_subject(reader: &mut Reader<'_>) -> Result<Subject, WireError> {
    let text = reader.text()?;
    if text.len() > MAX_NAME_BYTES {
        return Err(WireError::Invalid("an oversized subject"));
    }
    Subject::new(text).map_err(|_| WireError::Invalid("an invalid subject"))
}

fn write_secret(secret: &Secret, writer: &mut Writer) {
    writer.stamp(secret.issued);
    writer.bytes(secret.slot.hash.as_bytes());
    writer.instant(secret.slot.issued_at);
    writer.instant(secret.slot.accepted_until);
    writer.byte(match secret.slot.state {
        SecretState::Unpresented => 0,
        SecretState::Current => 1,
        SecretState::Former => 2,
        SecretState::Withdrawn => 3,
    });
}

fn read_secret(reader: &mut Reader<'_>) -> Result<Secret, WireError> {
    let issued = reader.stamp()?;
    let slot = Slot {
        hash: SecretHash::from_bytes(reader.array()?),
        issued_at: reader.instant()?,
        accepted_until: reader.instant()?,
        state: match reader.byte()? {
            0 => SecretState::Unpresented,
            1 => SecretState::Current,
            2 => SecretState::Former,
            3 => SecretState::Withdrawn,
            _ => return Err(WireError::Invalid("an unknown secret state")),
        },
    };
    Ok(Secret { issued, slot })
}
