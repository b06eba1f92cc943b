// The examples that 3c41fc3e showed. If one fails, programs of users fail, too: do not edit it.
#![allow(warnings, clippy::all)]

mod documentation;

include!(concat!(env!("OUT_DIR"), "/3c41fc3e/examples/tests.rs"));
