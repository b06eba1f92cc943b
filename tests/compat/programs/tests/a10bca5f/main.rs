// The examples that a10bca5f showed. If one fails, programs of users fail, too: do not edit it.
#![allow(warnings, clippy::all)]

mod documentation;

include!(concat!(env!("OUT_DIR"), "/a10bca5f/examples/tests/main.rs"));

mod openid {
    include!(concat!(env!("OUT_DIR"), "/a10bca5f/examples/openid/tests.rs"));
}
