//! The record and what changes it: laws that hold of every record and change, and the stored
//! format.

mod bounds;
mod hostile;
mod laws;
mod renewal;
mod samples;
mod summary;
mod version_1;
