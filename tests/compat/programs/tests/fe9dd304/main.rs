// The examples that fe9dd304 showed. If one fails, programs of users fail, too: do not edit it.
#![allow(warnings, clippy::all)]

mod documentation;

include!(concat!(env!("OUT_DIR"), "/fe9dd304/examples/tests/main.rs"));

mod openid {
    include!(concat!(env!("OUT_DIR"), "/fe9dd304/examples/openid/tests.rs"));
}
