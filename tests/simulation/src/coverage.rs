//! The coverage of a run: which moves followed each other, and on which layers.

use std::collections::BTreeSet;

use crate::story::{Playable, Story};
use crate::world::LAYERS;

/// A move that applied, and the [`LAYERS`] of the server that it reached.
#[derive(Debug)]
pub(crate) struct Played {
    pub(crate) name: String,
    pub(crate) layers: [bool; LAYERS.len()],
}

#[derive(Debug)]
pub(crate) struct Coverage {
    names: Vec<String>,
    /// The moves of which the second followed the first in some story.
    pairs: BTreeSet<(usize, usize)>,
    on_layers: BTreeSet<(usize, usize)>,
}

impl Coverage {
    pub(crate) fn new(mut names: Vec<String>) -> Self {
        names.dedup();
        Self {
            names,
            pairs: BTreeSet::new(),
            on_layers: BTreeSet::new(),
        }
    }

    pub(crate) fn add(&mut self, story: &[Played]) {
        let mut earlier = BTreeSet::new();
        for Played { name, layers } in story {
            let kind = self.names.iter().position(|known| known == name).unwrap();
            self.pairs
                .extend(earlier.iter().map(|first| (*first, kind)));
            let layers = (0..LAYERS.len()).filter(|layer| layers[*layer]);
            self.on_layers.extend(layers.map(|layer| (kind, layer)));
            earlier.insert(kind);
        }
    }

    pub(crate) fn has_all_pairs(&self) -> bool {
        self.pairs.len() == self.names.len().pow(2)
    }

    /// Returns whether a story would add a pair if all its moves applied.
    pub(crate) fn may_gain_from<S: Playable>(&self, story: &Story<S>) -> bool {
        let mut earlier = BTreeSet::new();
        for name in story.steps.iter().filter_map(S::name) {
            let kind = self.names.iter().position(|known| *known == name).unwrap();
            if earlier
                .iter()
                .any(|first| !self.pairs.contains(&(*first, kind)))
            {
                return true;
            }
            earlier.insert(kind);
        }
        false
    }

    pub(crate) fn assert_complete(&self) {
        let mut missing = Vec::new();
        for (kind, name) in self.names.iter().enumerate() {
            for (next, next_name) in self.names.iter().enumerate() {
                if !self.pairs.contains(&(kind, next)) {
                    missing.push(format!("{name}, then {next_name}"));
                }
            }
            for (layer, layer_name) in LAYERS.iter().enumerate() {
                if !self.on_layers.contains(&(kind, layer)) {
                    missing.push(format!("{name} on {layer_name}"));
                }
            }
        }
        assert!(missing.is_empty(), "never occurred: {missing:#?}");
    }
}
