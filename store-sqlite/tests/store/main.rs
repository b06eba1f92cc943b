//! A store and its file: locks, damage, full disks, backups and cleanup.

#![cfg(test)]

mod files;
#[cfg(unix)]
mod lost_log;
mod outages;
mod purge;
mod tables;
