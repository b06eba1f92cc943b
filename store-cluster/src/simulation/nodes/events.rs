//! The things that an operator and the world do to a cluster.

use super::checks::SETTLE;
use super::network::Outage;
use super::world::{STAGING, Verdict, World};
use crate::ClusterStore;

/// Errors of a clock, in seconds.
pub(super) const MINUTES: i64 = 5 * 60;
pub(super) const HOUR: i64 = 60 * 60;
pub(super) const YEARS: i64 = 10 * 365 * 24 * HOUR;

/// The seconds for which a brief fault lasts.
const MOMENT: u64 = 5;
/// The seconds for which an operator waits until a node is ready.
const PATIENCE: u64 = 20;
/// The seconds for which a virtual machine is paused: more than clocks may differ.
const PAUSE: u64 = 25;

/// The duration of a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Lasts {
    Moment,
    /// Beyond the last event, and then for longer than a tombstone lives.
    Long,
}

/// An event. Most concern one node, and a link is that from this node to the next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Event {
    Restart,
    Kill,
    /// Another machine takes the node's name. If the node is unreachable, it keeps running.
    Replace,
    Add,
    Remove,
    /// The others forget the node. If it is unreachable, it keeps running.
    Forget,
    /// All nodes that the operator can reach are restarted, one after the other.
    Update,
    /// The same, but each is replaced by a machine with a new name.
    Redeploy,
    CutOff(Lasts),
    /// Half of the nodes, from this one on, are partitioned from the rest.
    Split,
    /// The node is partitioned, and hands over to a new one on its side. The others forget it.
    HandOverBeyond,
    Suspend(Lasts),
    /// The node's virtual machine is paused, and its uptime with it.
    Pause,
    BreakOneWay(Outage),
    BreakLink(Outage),
    /// Large packets vanish on the way to the node.
    LoseLargePackets,
    SetClock(i64, Lasts),
    /// The node boots with a wrong clock, which is corrected. Then it is restarted again.
    BootWithClock(i64),
    /// The same, but all clocks are wrong together.
    BootWithAllClocks(i64),
    /// The node dies, and a second cluster gets its address, and perhaps its name.
    Staging {
        is_namesake: bool,
    },
    /// The node's only seed is removed. Later it crashes, and restarts.
    LoseSeed {
        /// False if the others are updated in between, and no longer know the seed.
        is_remembered: bool,
    },
    /// So many nodes with new names join and crash.
    Crashes(usize),
}

impl Event {
    /// The events of which stories are made.
    pub(super) const ALL: [Self; 31] = [
        Self::Restart,
        Self::Kill,
        Self::Replace,
        Self::Add,
        Self::Remove,
        Self::Forget,
        Self::Update,
        Self::Redeploy,
        Self::CutOff(Lasts::Moment),
        Self::CutOff(Lasts::Long),
        Self::Split,
        Self::HandOverBeyond,
        Self::Suspend(Lasts::Moment),
        Self::Suspend(Lasts::Long),
        Self::Pause,
        Self::BreakOneWay(Outage::Drops),
        Self::BreakOneWay(Outage::Filters),
        Self::BreakLink(Outage::Drops),
        Self::BreakLink(Outage::Rejects),
        Self::LoseLargePackets,
        Self::SetClock(HOUR, Lasts::Moment),
        Self::SetClock(HOUR, Lasts::Long),
        Self::SetClock(YEARS, Lasts::Moment),
        Self::SetClock(-HOUR, Lasts::Moment),
        Self::SetClock(-YEARS, Lasts::Long),
        Self::BootWithClock(YEARS),
        Self::BootWithClock(-HOUR),
        Self::BootWithAllClocks(MINUTES),
        Self::Staging { is_namesake: false },
        Self::Staging { is_namesake: true },
        Self::LoseSeed {
            is_remembered: true,
        },
    ];

    /// Returns true if the event does not concern one node in particular.
    pub(super) const fn is_general(self) -> bool {
        matches!(self, Self::Add | Self::Update | Self::Redeploy)
    }
}

impl World {
    /// Lets an event happen to the member at a position.
    pub(super) fn happen(&mut self, event: Event, position: usize) -> Verdict {
        let position = position % self.members.len();
        let machine = self.members[position];
        let addr = self.machines[machine].addr;
        let next = self.machines[self.members[(position + 1) % self.members.len()]].addr;

        match event {
            Event::Restart => self.restart(machine)?,
            Event::Kill => self.kill(machine),
            Event::Replace => self.replace(position)?,
            Event::Add if self.members.len() < 5 => self.add()?,
            Event::Remove if self.members.len() > 2 => {
                self.stop(machine);
                self.members.remove(position);
            }
            Event::Add | Event::Remove => {}
            Event::Forget => self.forget(machine),
            Event::Update | Event::Redeploy => self.update(event == Event::Redeploy)?,
            Event::CutOff(lasts) => {
                self.network.lock().cut_off.insert(addr);
                self.end(lasts, |world| {
                    world.network.lock().cut_off.remove(&addr);
                })?;
            }
            Event::Split => self.split(position),
            Event::HandOverBeyond => self.hand_over_beyond(position)?,
            Event::Suspend(lasts) => {
                self.suspend(machine);
                self.end(lasts, |world| world.resume(machine))?;
            }
            Event::Pause => self.pause(machine, PAUSE),
            Event::BreakOneWay(outage) => self.network.lock().break_path(addr, next, outage),
            Event::BreakLink(outage) => {
                let mut network = self.network.lock();
                network.break_path(addr, next, outage);
                network.break_path(next, addr, outage);
            }
            Event::LoseLargePackets => _ = self.network.lock().narrow.insert(addr),
            Event::SetClock(offset, lasts) => {
                self.set_clocks(&[machine], offset);
                self.end(lasts, |world| world.set_clocks(&[machine], 0))?;
            }
            Event::BootWithClock(offset) => self.boot_with_clocks(machine, &[machine], offset)?,
            Event::BootWithAllClocks(offset) => {
                self.boot_with_clocks(machine, &self.members.clone(), offset)?;
            }
            Event::Staging { is_namesake } => self.start_staging(position, is_namesake)?,
            Event::LoseSeed { is_remembered } => self.lose_seed(machine, is_remembered)?,
            Event::Crashes(count) => self.crash_newcomers(count)?,
        }
        Ok(())
    }

    /// Ends a fault that lasts for a moment, after users have come.
    fn end(&mut self, lasts: Lasts, repair: impl FnOnce(&mut Self)) -> Verdict {
        if lasts == Lasts::Moment {
            self.wait(MOMENT);
            self.serve_users(false)?;
            repair(self);
        }
        Ok(())
    }

    pub(super) fn set_clocks(&mut self, machines: &[usize], offset: i64) {
        for machine in machines {
            self.machines[*machine].clock.set_offset(offset);
        }
        let clocks = self.machines.iter().map(|machine| machine.clock.offset());
        self.have_clocks_conspired |= clocks.filter(|offset| *offset > 0).count() > 1;
        self.write_off();
    }

    /// Waits until a node is ready, which only a fault may prevent.
    fn await_ready(&mut self, machine: usize) -> Verdict {
        if self.wait_until(PATIENCE, |world| world.is_serving(machine)) || self.has_fault() {
            return Ok(());
        }
        let obstacles = self.inspect(machine, ClusterStore::obstacles);
        let name = &self.machines[machine].name;
        Err(format!(
            "{name} cannot join a healthy cluster: {obstacles:?}"
        ))
    }

    fn launch(&mut self, machine: usize) -> Verdict {
        self.start(machine);
        self.await_ready(machine)
    }

    fn restart(&mut self, machine: usize) -> Verdict {
        self.stop(machine);
        self.launch(machine)
    }

    fn add(&mut self) -> Verdict {
        let machine = self.add_machine();
        self.members.push(machine);
        self.launch(machine)
    }

    /// Returns true if the operator can log in to the machine.
    fn is_reachable(&self, machine: usize) -> bool {
        let addr = self.machines[machine].addr;
        let network = self.network.lock();
        let is_partitioned = network.cut_off.contains(&addr) || network.beyond.contains(&addr);
        self.is_running(machine) && !is_partitioned
    }

    /// Kills a machine's process and switches the machine off.
    fn destroy(&mut self, machine: usize) {
        self.kill(machine);
        self.network.lock().remove_host(self.machines[machine].addr);
    }

    fn dismiss(&mut self, machine: usize) {
        if let Some(process) = &mut self.machines[machine].process {
            process.is_dismissed = true;
            self.write_off();
        }
    }

    fn replace(&mut self, position: usize) -> Verdict {
        let old = self.members[position];
        if self.is_reachable(old) {
            self.destroy(old);
        }
        self.dismiss(old);

        let new = self.add_machine();
        self.machines[new].name = self.machines[old].name.clone();
        self.members[position] = new;
        self.launch(new)
    }

    fn forget(&mut self, machine: usize) {
        if self.is_reachable(machine) {
            self.kill(machine);
        }
        self.dismiss(machine);

        // Only a node that is down can be forgotten.
        self.wait(10);
        for other in self.serving() {
            if self.is_reachable(other) {
                self.forget_at(other, self.machines[machine].name.clone());
            }
        }
    }

    fn split(&self, position: usize) {
        let members = self.members.iter().cycle().skip(position);
        let half = members.take(self.members.len().div_ceil(2));
        let addrs = half.map(|machine| self.machines[*machine].addr);
        self.network.lock().beyond.extend(addrs);
    }

    fn hand_over_beyond(&mut self, position: usize) -> Verdict {
        let old = self.members[position];
        let new = self.add_machine();
        let addrs = [old, new].map(|machine| self.machines[machine].addr);
        self.network.lock().beyond.extend(addrs);

        self.members.push(new);
        self.launch(new)?;
        self.stop(old);
        self.destroy(old);
        self.members.swap_remove(position);

        self.forget(old);
        Ok(())
    }

    pub(super) fn forget_at(&mut self, machine: usize, name: String) {
        let forget = |store: ClusterStore| async move { store.forget(&name).await };
        self.call(machine, forget).unwrap();
    }

    /// Plays a rolling update, which halts at a node that does not become ready.
    fn update(&mut self, has_new_names: bool) -> Verdict {
        for position in 0..self.members.len() {
            let mut machine = self.members[position];
            if !self.is_reachable(machine) {
                continue;
            }

            self.stop(machine);
            if has_new_names {
                self.destroy(machine);
                machine = self.add_machine();
                self.members[position] = machine;
            }
            self.launch(machine)?;
            if !self.is_serving(machine) {
                break;
            }
            self.check_ends()?;
        }
        Ok(())
    }

    fn boot_with_clocks(&mut self, machine: usize, wrong: &[usize], offset: i64) -> Verdict {
        self.stop(machine);
        self.set_clocks(wrong, offset);
        self.start(machine);
        self.wait(MOMENT);

        self.set_clocks(wrong, 0);
        self.await_ready(machine)?;
        self.restart(machine)
    }

    fn start_staging(&mut self, position: usize, is_namesake: bool) -> Verdict {
        let lost = self.members[position];
        let addr = self.machines[lost].addr;
        self.destroy(lost);
        self.members.remove(position);
        self.add()?;

        // A node trusts its seeds, and a suspended one does not learn that the DNS has changed.
        let is_freed = |world: &Self| {
            let processes = world.machines.iter().flat_map(|machine| &machine.process);
            let mut seeds = processes.map(|process| process.store.node().seeds.addrs());
            seeds.all(|seeds| !seeds.contains(&addr))
        };
        if !self.wait_until(PATIENCE, is_freed) {
            return Ok(());
        }

        let heir = self.add_machine();
        self.machines[heir].addr = addr;
        if is_namesake {
            self.machines[heir].name = self.machines[lost].name.clone();
        }
        for machine in [heir, self.add_machine()] {
            self.machines[machine].seed = STAGING;
            self.start(machine);
        }
        Ok(())
    }

    fn lose_seed(&mut self, machine: usize, is_remembered: bool) -> Verdict {
        if self.has_fault() {
            return Ok(());
        }

        self.add()?;
        let seed = self.members[self.members.len() - 1];
        let addr = self.machines[seed].addr.to_string();
        let start = |world: &mut Self| {
            world.start_with(machine, |builder| builder.seeds([addr.as_str()]));
        };
        self.stop(machine);
        start(self);
        self.wait(SETTLE);

        self.stop(seed);
        self.members.pop();
        // The others resolve their seeds again, and no longer find it there.
        self.wait(SETTLE);
        for other in self.members.clone() {
            if other != machine && !is_remembered {
                self.restart(other)?;
            }
        }

        self.kill(machine);
        start(self);
        self.wait_until(PATIENCE, |world| world.is_serving(machine));
        if self.inspect(machine, ClusterStore::started_alone) {
            return Err("a node starts empty while its cluster calls it".to_owned());
        }

        // The operator corrects the seeds.
        if is_remembered {
            self.await_ready(machine)?;
            self.list(machine);
            return Ok(());
        }
        self.restart(machine)
    }

    fn crash_newcomers(&mut self, count: usize) -> Verdict {
        for _ in 0..count {
            self.add()?;
            let machine = self.members.pop().unwrap();
            self.kill(machine);
        }
        self.check_bounded()
    }
}
