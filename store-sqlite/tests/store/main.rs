//! A store and its file: locks, damage, full disks, power cuts, backups and cleanup.

#![cfg(test)]

#[cfg(target_os = "linux")]
mod durability;
mod files;
#[cfg(unix)]
mod lost_log;
mod outages;
mod purge;
mod tables;
