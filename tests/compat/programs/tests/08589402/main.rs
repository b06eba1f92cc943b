// The examples that 08589402 showed. If one fails, programs of users fail, too: do not edit it.
#![allow(warnings, clippy::all)]

mod documentation;

include!(concat!(env!("OUT_DIR"), "/08589402/examples/tests/main.rs"));

mod openid {
    include!(concat!(env!("OUT_DIR"), "/08589402/examples/openid/tests.rs"));
}
