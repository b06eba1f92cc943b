//! One-time links. They depend on their user's row, and on no single session.

use super::{Checked, End, Model, Moment, Truth, ensure};
use crate::moves::Purpose;
use crate::world::Row;

#[derive(Clone)]
pub(crate) struct Link {
    pub(crate) token: String,
    pub(crate) purpose: Purpose,
    /// The row for which it was issued.
    pub(crate) row: Row,
    pub(crate) issued: Moment,
    pub(crate) end: End,
    pub(crate) is_spent: bool,
    /// Set if its user's own session has asked for it.
    pub(crate) is_own: bool,
}

impl Link {
    /// E33: only the row as it is now counts.
    pub(crate) fn fits(&self, row: Row) -> bool {
        !row.is_banned && (row.password, row.address) == (self.row.password, self.row.address)
    }
}

impl Model<'_> {
    /// Records the use of a link, if that `happens`. It ends all links of its user and purpose.
    pub(crate) fn spend_link(&mut self, number: usize, happens: Truth) -> Checked {
        let spent = self.links[number].clone();
        if happens == Truth::Yes {
            ensure!(!spent.is_spent, "a one-time link is spent twice");
            self.links[number].is_spent = true;
        }
        self.end_links(happens, "a use", |link| {
            (link.row.user, link.purpose) == (spent.row.user, spent.purpose)
        });
        Ok(())
    }

    /// Ends the links that `is_meant` chooses, if that `happens`.
    pub(crate) fn end_links(
        &mut self,
        happens: Truth,
        cause: &'static str,
        is_meant: impl Fn(&Link) -> bool,
    ) {
        for number in 0..self.links.len() {
            let happens = happens.min(self.reaches(self.links[number].issued));
            let link = &mut self.links[number];
            if is_meant(link) {
                link.end.advance(End::at(self.now, cause), happens);
            }
        }
    }
}
