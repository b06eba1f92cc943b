//! Tickets for two stores, which carry both fences.
//!
//! A fence is a store's marker for a subject, which each revoke changes. `Draining` may switch
//! stores between issuing a ticket and the sign-in, so the ticket has to be valid in either.

use session_core::store::{Fence, Ticket, Timestamp};

use super::{NAME, Side};

/// Joins the tickets of both stores. The joint fence has the names of the stores, then each fence
/// and its time of issue.
pub(super) fn join(label: &str, new: &Ticket, old: &Ticket) -> Ticket {
    let mut bytes = Vec::new();
    write(&mut bytes, label.as_bytes());
    for ticket in [new, old] {
        write(&mut bytes, ticket.fence().as_bytes());
        bytes.extend_from_slice(&ticket.issued_at().as_millis().to_be_bytes());
    }

    new.at_fence(
        Fence::from_bytes(bytes),
        new.issued_at().min(old.issued_at()),
    )
}

/// The part of a ticket for one of the stores; `None` if it has no fence of that store.
///
/// A ticket that is not a joint one of these stores was issued by a server that only uses the old
/// store.
pub(super) fn part(label: &str, ticket: &Ticket, side: Side) -> Option<Ticket> {
    let (fence, issued_at) = match read(label.as_bytes(), ticket.fence().as_bytes()) {
        Some([new, _]) if side == Side::New => new,
        Some([_, old]) => old,
        None if side == Side::New => return None,
        None => return Some(ticket.clone()),
    };
    Some(ticket.at_fence(Fence::from_bytes(fence), issued_at))
}

/// Returns the label of a joint ticket if it can stand for the stores with these names. A server
/// that started before a store labels it with the name of its `Connecting`, which can be any.
pub(super) fn label_for<'a>([new, old]: [&str; 2], ticket: &'a Ticket) -> Option<&'a str> {
    let label = std::str::from_utf8(text(&mut ticket.fence().as_bytes())?).ok()?;
    let (first, second) = label.split_once('+')?;

    // A name on the wrong side is that of another move. And if the old store is draining too, a
    // ticket with other names is its own.
    let is_exact = first == new && second == old;
    let has_wrong_side = (first != new && first == old) || (second != old && second == new);
    (is_exact || (!has_wrong_side && old != NAME)).then_some(label)
}

/// Writes a part with its length. Fences have a few bytes, and joint ones of several stores some
/// hundred.
fn write(bytes: &mut Vec<u8>, part: &[u8]) {
    let len = u16::try_from(part.len()).unwrap_or(u16::MAX);
    bytes.extend_from_slice(&len.to_be_bytes());
    bytes.extend_from_slice(part);
}

/// The fence of one store, and the time at which that store issued its ticket.
type Part<'a> = (&'a [u8], Timestamp);

/// Splits a joint fence into the parts of the new and the old store. `None` if `join` did not make
/// it with this label.
fn read<'a>(label: &[u8], mut bytes: &'a [u8]) -> Option<[Part<'a>; 2]> {
    let bytes = &mut bytes;
    if text(bytes)? != label {
        return None;
    }

    let parts = [
        (text(bytes)?, instant(bytes)?),
        (text(bytes)?, instant(bytes)?),
    ];
    bytes.is_empty().then_some(parts)
}

/// Takes what `write` wrote off the front: a `u16` length, and that many bytes.
fn text<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let len = bytes.split_off(..2)?.try_into().ok()?;
    bytes.split_off(..usize::from(u16::from_be_bytes(len)))
}

fn instant(bytes: &mut &[u8]) -> Option<Timestamp> {
    let millis = bytes.split_off(..8)?.try_into().ok()?;
    Some(Timestamp::from_millis(u64::from_be_bytes(millis)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use session_core::Subject;

    fn ticket(fence: &[u8], millis: u64) -> Ticket {
        Ticket::new(
            Subject::new("alice").unwrap(),
            Fence::from_bytes(fence),
            Timestamp::from_millis(millis),
        )
    }

    #[test]
    fn each_store_gets_its_own_fence_and_time_with_the_joint_nonce_and_attempt() {
        let new = ticket(b"new's", 7);
        let old = ticket(b"", 5);
        let joint = join("a+b", &new, &old).next_attempt();

        for (side, own) in [(Side::New, &new), (Side::Old, &old)] {
            let part = part("a+b", &joint, side).unwrap();
            assert_eq!(
                (part.fence(), part.issued_at()),
                (own.fence(), own.issued_at())
            );
            assert_eq!((part.nonce(), part.attempt()), (new.nonce(), 2));
        }
        assert_eq!(joint.issued_at().as_millis(), 5);
    }

    #[test]
    fn any_other_fence_is_a_ticket_of_the_old_store_alone() {
        let joint = join("a+b", &ticket(b"1", 1), &ticket(b"2", 2));
        let whole = joint.fence().as_bytes();
        let spellings = (0..whole.len())
            .map(|len| whole[..len].to_vec())
            .chain([[whole, b"!"].concat()]);

        for bytes in spellings {
            let other = ticket(&bytes, 1);
            assert_eq!(part("a+b", &other, Side::New), None);
            assert_eq!(part("a+b", &other, Side::Old), Some(other));
        }
        assert_eq!(part("a+c", &joint, Side::New), None);
    }

    #[test]
    fn a_label_may_have_other_names_unless_it_is_that_of_another_move() {
        for (label, names, fits) in [
            ("a+b", ["a", "b"], true),
            ("late+b", ["a", "b"], true),
            ("late+a", ["a", "a"], true),
            ("a+draining", ["a", "draining"], true),
            ("b+a", ["a", "b"], false),
            ("b+c", ["a", "b"], false),
            ("b+c", ["a", "draining"], false),
        ] {
            let joint = join(label, &ticket(b"1", 1), &ticket(b"2", 2));
            assert_eq!(label_for(names, &joint), fits.then_some(label), "{label}");
        }
    }

    #[test]
    fn joint_tickets_of_joint_tickets_come_apart_again() {
        let inner = join("b+c", &ticket(b"b", 1), &ticket(b"c", 2));
        let outer = join("a+draining", &ticket(b"a", 3), &inner);

        let old = part("a+draining", &outer, Side::Old).unwrap();
        assert_eq!(
            part("b+c", &old, Side::Old).unwrap().fence().as_bytes(),
            b"c"
        );
        assert_eq!(part("a+draining", &inner, Side::New), None);
    }
}
