//! Commands and Lua scripts on the keys of one shard, each executed atomically.

use std::sync::LazyLock;

use redis::{Arg, Cmd, Pipeline, ToRedisArgs, Value};
use session_core::store::Shard;

use crate::redis::protocol::keys::slot_of_shard;

/// A command, and the slot on which it is executed.
pub(crate) struct Command {
    words: Cmd,
    /// The script that it runs, unless it is a command of Redis itself.
    script: Option<&'static Script>,
    slot: u16,
    writes: bool,
    /// `true` if it commits a change of an existing session.
    is_change: bool,
}

/// The form in which a command is sent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct SendOptions {
    /// With the text of the script, for a server that does not know it yet.
    pub(crate) with_text: bool,
    /// After `ASKING`, for a node to which the slot is moving.
    pub(crate) asking: bool,
}

/// The initial capacity of a script's call, in bytes: enough for a small session, so that the
/// buffer is not reallocated.
const SCRIPT_CAPACITY: usize = 1024;

impl Command {
    /// A command of Redis itself, on a key, with room for `bytes` of further arguments.
    pub(crate) fn new(name: &str, key: &str, shard: Shard, bytes: usize) -> Self {
        // The longest has seven words: `SET key value IFEQ old PXAT time`.
        let mut words = Cmd::with_capacity(7, name.len() + key.len() + bytes);
        words.arg(name).arg(key);
        Self {
            words,
            script: None,
            slot: slot_of_shard(shard),
            writes: true,
            is_change: false,
        }
    }

    /// Runs a script on keys of a slot.
    pub(crate) fn script(script: &'static Script, slot: u16, keys: &[String]) -> Self {
        let mut words = Cmd::with_capacity(16, SCRIPT_CAPACITY);
        words.arg("EVALSHA").arg(&*script.hash);
        words.arg(keys.len()).arg(keys);
        Self {
            words,
            script: Some(script),
            slot,
            writes: true,
            is_change: false,
        }
    }

    pub(crate) fn arg(mut self, arg: impl ToRedisArgs) -> Self {
        self.words.arg(arg);
        self
    }

    /// Marks the command as one that can be sent again: it changes no session, though it may tidy
    /// an index.
    pub(crate) fn idempotent(mut self) -> Self {
        self.writes = false;
        self
    }

    /// Notes whether the command commits a change of an existing session.
    pub(crate) fn with_is_change(mut self, is_change: bool) -> Self {
        self.is_change = is_change;
        self
    }

    /// Returns whether the command is a change, and the server has applied it. A script may put the
    /// time before its `OK`.
    pub(crate) fn is_applied_change(&self, reply: &Value) -> bool {
        let verdict = match reply {
            Value::Array(parts) => parts.get(1),
            reply => Some(reply),
        };
        self.is_change && verdict == Some(&Value::Okay)
    }

    /// Returns whether the command changes sessions. It must not be executed twice then.
    pub(crate) const fn writes(&self) -> bool {
        self.writes
    }

    /// Returns whether the server executes it even while it holds writes back. That is not so for
    /// scripts, whatever they do.
    pub(crate) const fn is_plain_read(&self) -> bool {
        !self.writes && self.script.is_none()
    }

    pub(crate) const fn slot(&self) -> u16 {
        self.slot
    }

    /// The approximate number of bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.words().map(<[u8]>::len).sum()
    }

    fn words(&self) -> impl Iterator<Item = &[u8]> {
        self.words.args_iter().filter_map(|word| match word {
            Arg::Simple(word) => Some(word),
            _ => None,
        })
    }

    /// The command with the default [options](SendOptions).
    pub(crate) const fn as_sent(&self) -> &Cmd {
        &self.words
    }

    /// Adds the command to a pipeline, after `ASKING` if need be.
    pub(crate) fn add_to(&self, pipeline: &mut Pipeline, options: SendOptions) {
        if options.asking {
            pipeline.cmd("ASKING");
        }

        let Some(script) = self.script.filter(|_| options.with_text) else {
            pipeline.add_command(self.words.clone());
            return;
        };

        pipeline.cmd("EVAL").arg(script.text);
        // After the command name and the script's hash.
        for word in self.words().skip(2) {
            pipeline.arg(word);
        }
    }
}

/// Defines a script by joining files of `scripts/`: its helpers first, its body last.
macro_rules! script {
    ($name:ident, $($file:literal),*) => {
        pub(crate) static $name: LazyLock<Script> = LazyLock::new(|| {
            Script::new(concat!(
                $(include_str!(concat!("scripts/", $file, ".lua"))),*
            ))
        });
    };
}

script!(AGREE, "clock", "record", "subject", "agree");
script!(COMMIT, "clock", "commit");
script!(COUNT, "clock", "record", "count");
script!(DELETE, "clock", "record", "subject", "delete");
script!(READ, "clock", "record", "subject", "read");
script!(REVOKE, "clock", "record", "subject", "revoke");
script!(SIGN_IN, "clock", "record", "subject", "sign_in");
script!(TOUCH, "clock", "touch");

/// A Lua script, which the server executes atomically.
pub(crate) struct Script {
    pub(crate) text: &'static str,
    /// The SHA-1 of the text, which identifies the script once the server knows it.
    pub(crate) hash: Box<str>,
}

impl Script {
    fn new(text: &'static str) -> Self {
        let hash = redis::Script::new(text).get_hash().into();
        Self { text, hash }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sent(command: &Command, options: SendOptions) -> String {
        let mut pipeline = redis::pipe();
        command.add_to(&mut pipeline, options);
        String::from_utf8_lossy(&pipeline.get_packed_pipeline()).into_owned()
    }

    #[test]
    fn a_script_is_named_by_its_hash_and_sent_whole_when_it_is_not_known() {
        let keys = ["a{beef}", "b{beef}"].map(str::to_owned);
        let command = Command::script(&READ, 7, &keys).arg("x");
        let rest = "$1\r\n2\r\n$7\r\na{beef}\r\n$7\r\nb{beef}\r\n$1\r\nx\r\n";

        let hash = &READ.hash;
        let short = format!("*6\r\n$7\r\nEVALSHA\r\n$40\r\n{hash}\r\n{rest}");
        assert_eq!(sent(&command, SendOptions::default()), short);

        let with_text = SendOptions {
            with_text: true,
            ..SendOptions::default()
        };
        let text = READ.text;
        let length = READ.text.len();
        let long = format!("*6\r\n$4\r\nEVAL\r\n${length}\r\n{text}\r\n{rest}");
        assert_eq!(sent(&command, with_text), long);
    }

    #[test]
    fn a_node_that_is_taking_over_is_asked_first() {
        let asking = SendOptions {
            asking: true,
            ..SendOptions::default()
        };
        let command = Command::new("GET", "session:{beef}:s:1", Shard::new(0xbeef), 0);

        let expected = "*1\r\n$6\r\nASKING\r\n*2\r\n$3\r\nGET\r\n$18\r\nsession:{beef}:s:1\r\n";
        assert_eq!(sent(&command, asking), expected);
    }
}
