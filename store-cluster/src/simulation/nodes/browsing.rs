//! A client's next request sees what its last one did, on any node, although a packet is late.

use std::assert_matches;

use session_core::SessionError;

use super::checks::SETTLE;
use super::users::{Answer, RENEWAL};
use super::world::{CALL_STEP, Verdict, World};
use crate::WriteAck;

/// The milliseconds by which one retransmission delays a packet.
const LATE: u64 = 200;
/// Half of the timeout of a call, in milliseconds.
const HALF_TIMEOUT: u64 = 500;

impl World {
    /// Lets a user write at one node, and read at once at another.
    pub(super) fn browse(&mut self, from: usize, account: usize) -> Verdict {
        let is_peer = |to: &usize| {
            *to != from
                && self.have_path(from, *to)
                && !self.is_narrow(from)
                && !self.is_narrow(*to)
                && self.knows(*to, &self.accounts[account])
        };
        let peers: Vec<_> = self.serving().into_iter().filter(is_peer).collect();
        let peer = self.rng.choice(peers);
        if let Some(to) = peer {
            self.delay(from, to, LATE);
        }

        let note = Some(self.now());
        let written = self.visit(from, account, note)?;
        if let Some(to) = peer
            && written.note == note
            && self.visit(to, account, None)?.note != note
        {
            let [from, to] = [from, to].map(|machine| &self.machines[machine].name);
            return Err(format!("a user's own write at {from} is missing at {to}"));
        }
        Ok(())
    }

    /// Holds back the packets from one node to another.
    fn delay(&self, from: usize, to: usize, millis: u64) {
        let path = (self.machines[from].addr, self.machines[to].addr);
        self.network.lock().late.insert(path, self.now() + millis);
    }

    /// Returns the milliseconds that the first user's page takes.
    fn time_page(&mut self, machine: usize, note: Option<u64>) -> u64 {
        let began = self.now();
        let page = self.visit(machine, 0, note).unwrap();
        assert_eq!(page.answer, Answer::Served);
        self.now() - began
    }

    /// Lets the first user's cookie be renewed while all packets to node 2 are held back.
    fn renew_at_0(&mut self, late: u64) {
        self.wait(RENEWAL);
        let before = self.accounts[0].credential.clone();
        self.delay(0, 2, late);
        self.delay(1, 2, late);
        self.visit(0, 0, None).unwrap();
        assert_ne!(self.accounts[0].credential, before);
    }
}

/// Three nodes, and one user with a cookie that has been presented.
fn three_nodes(ack: Option<WriteAck>) -> World {
    let mut world = World::new(0, false);
    world.ack = ack;
    world.start_cluster(3).unwrap();
    world.sign_in(0);
    world.visit(0, 0, None).unwrap();
    world.wait(1);
    world
}

#[test]
#[ignore = "it is in a higher tier: cargo xtask test"]
fn a_browser_reads_its_own_write_on_any_node() {
    let mut world = three_nodes(None);
    for from in 0..3 {
        world.browse(from, 0).unwrap();
    }
}

#[test]
#[ignore = "it is in a higher tier: cargo xtask test"]
fn a_renewed_cookie_works_at_once_on_any_node_under_any_ack() {
    for ack in [None, Some(WriteAck::ONE), Some(WriteAck::Local)] {
        let mut world = three_nodes(ack);
        world.renew_at_0(LATE);
        assert_eq!(world.visit(2, 0, None).unwrap().answer, Answer::Served);
    }
}

#[test]
#[ignore = "it is in a higher tier: cargo xtask test"]
fn a_renewed_cookie_is_kept_while_the_nodes_that_know_it_are_silent() {
    let mut world = three_nodes(None);
    world.renew_at_0(3 * HALF_TIMEOUT);

    let cookie = world.accounts[0].credential.clone();
    let written = world.request(2, |sessions| async move {
        cookie.open(&sessions).insert("note", &1).await
    });
    assert_matches!(written, Err(SessionError::Superseded));

    world.wait(1);
    assert_eq!(world.visit(2, 0, None).unwrap().answer, Answer::Served);
}

#[test]
#[ignore = "it is in a higher tier: cargo xtask test"]
fn a_lost_node_does_not_hide_that_a_cookie_is_reused() {
    let mut world = three_nodes(None);
    let stolen = world.accounts[0].credential.clone();
    // A record lists four secrets.
    for _ in 0..4 {
        world.renew_at_0(0);
    }

    world.kill(2);
    world.wait(SETTLE);
    assert_eq!(world.present(1, stolen, None).0.answer, Answer::SignedOut);
}

#[test]
#[ignore = "it is in a higher tier: cargo xtask test"]
fn a_page_with_a_known_cookie_waits_for_no_other_node() {
    let mut world = three_nodes(None);
    assert_eq!(world.time_page(1, None), CALL_STEP);
}

#[test]
#[ignore = "it is in a higher tier: cargo xtask test"]
fn an_explicit_ack_waits_for_no_more_nodes_than_it_says() {
    let mut world = three_nodes(Some(WriteAck::ONE));
    world.suspend(2);
    assert!(world.time_page(0, Some(1)) < LATE);
}

#[test]
#[ignore = "it is in a higher tier: cargo xtask test"]
fn a_node_that_hangs_delays_one_write_and_is_awaited_again_once_it_has_caught_up() {
    let mut world = three_nodes(None);
    world.suspend(2);
    let first = world.time_page(0, Some(1));
    assert!(
        (HALF_TIMEOUT..HALF_TIMEOUT + LATE).contains(&first),
        "{first}"
    );
    assert!(world.time_page(0, Some(2)) < LATE);

    world.resume(2);
    world.wait(1);
    world.delay(0, 2, LATE);
    assert!(world.time_page(0, Some(3)) >= LATE);
}
