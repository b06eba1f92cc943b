//! The commands of the manual, taken from its pages and run. Those that need running web servers
//! are in `demo/tests/operations`.

#![cfg(unix)]
#![cfg(test)]

mod backups;
mod command;
mod shell;
