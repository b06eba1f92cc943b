//! The entries of the measured sessions.

use fastrand::Rng;
use serde_json::{Value, json};
use session_core::JsonText;
use session_core::store::record::EntryName;

/// The name of the entry that writes change, a small number.
pub const COUNTER: &str = "visits";

/// The entries of a session, as JSON texts that a web shop might store. All sessions of a run have
/// the same ones.
#[derive(Clone, Debug)]
pub struct Payload {
    /// The size of all entries, including their names.
    pub bytes: usize,
    /// The names and JSON texts, including [`COUNTER`].
    pub entries: Vec<(String, String)>,
}

impl Payload {
    /// Generates entries with `bytes` bytes in all.
    #[must_use]
    pub fn of(bytes: usize) -> Self {
        Self::generate(bytes, bytes.saturating_sub(200))
    }

    /// The same with one long string instead of lists. That is the best case for the peers, which
    /// parse the whole session for each request.
    pub(crate) fn without_lists(bytes: usize) -> Self {
        Self::generate(bytes, 0)
    }

    fn generate(bytes: usize, list_bytes: usize) -> Self {
        let mut entries: Vec<(String, Value)> = vec![
            (COUNTER.to_owned(), json!(1)),
            ("locale".to_owned(), json!("en-GB")),
            ("theme".to_owned(), json!("dark")),
            ("last_page".to_owned(), json!("/products/trail-shoes")),
        ];
        // Seeded by the size, so that every store and every run gets the same payload.
        let mut numbers = Rng::with_seed(bytes as u64);
        // The large entries of real sessions are lists.
        for name in ["cart", "seen", "filters", "form:checkout"] {
            let mut items = Vec::new();
            let share = list_bytes / 4;
            while share > 120 && json!(items).to_string().len() + 120 < share {
                items.push(item(&mut numbers));
            }
            if !items.is_empty() {
                entries.push((name.to_owned(), json!(items)));
            }
        }
        let mut entries: Vec<(String, String)> = entries
            .into_iter()
            .map(|(name, value)| (name, value.to_string()))
            .collect();
        let size = |entries: &[(String, String)]| -> usize {
            entries
                .iter()
                .map(|(name, value)| name.len() + value.len())
                .sum()
        };
        // Lists grow by whole items, so a string makes up the exact size. The 2 is for its quotes.
        let filled = size(&entries) + "note".len() + 2;
        let note = "The gate code is on the door. "
            .chars()
            .cycle()
            .take(bytes.saturating_sub(filled))
            .collect::<String>();
        entries.push(("note".to_owned(), json!(note).to_string()));
        Self {
            bytes: size(&entries),
            entries,
        }
    }

    /// All entries as one JSON object, for subjects without separate entries.
    ///
    /// # Panics
    ///
    /// Never, because the entries are valid JSON.
    #[must_use]
    pub fn to_object(&self) -> Value {
        self.entries
            .iter()
            .map(|(name, value)| {
                let value: Value = serde_json::from_str(value).unwrap();
                (name.clone(), value)
            })
            .collect()
    }

    /// The entries as our stores take them.
    pub(crate) fn parsed(&self) -> Vec<(EntryName, JsonText)> {
        let parse = |(name, value): &(String, String)| {
            let value = JsonText::parse(value.as_str()).unwrap();
            (EntryName::new(name).unwrap(), value)
        };
        self.entries.iter().map(parse).collect()
    }

    /// The size, as the tables show it.
    #[must_use]
    pub fn label(&self) -> String {
        if self.bytes < 1024 {
            format!("{} B", self.bytes)
        } else {
            format!("{} KB", self.bytes / 1024)
        }
    }
}

fn item(numbers: &mut Rng) -> Value {
    json!({
        "sku": format!("TS-{:05}", numbers.usize(..100_000)),
        "name": "Trail shoe, grey",
        "quantity": numbers.usize(..4) + 1,
        "price": numbers.usize(..20_000),
        "gift": numbers.usize(..8) == 0,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_are_json_and_add_up_to_the_size_asked_for() {
        for bytes in [200, 2 << 10, 16 << 10] {
            let payload = Payload::of(bytes);
            assert_eq!(payload.bytes, bytes);
            assert!(payload.to_object()[COUNTER].is_number());
        }
    }
}
