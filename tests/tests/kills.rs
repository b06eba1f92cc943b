//! Two processes that write to one SQLite file, or to one MySQL, are killed again and again:
//! everything that they acknowledged is there, and no session that they ended is back.
//!
//! `SESSION_TEST_KILLS` sets how many processes are killed, by default 40, and 200 before a
//! release.

#![cfg(test)]

use std::any::Any;
use std::collections::HashMap;
use std::io::{BufRead as _, BufReader};
use std::process::{Child, ChildStdout, Command, ExitCode, Stdio};
use std::sync::Arc;
use std::time::Duration;

use libtest_mimic::{Arguments, Trial};
use session_core::store::record::{EntryName, SessionSecret};
use session_core::store::{
    Change, Freshness, LoadOutcome, NewRecord, Remember, SessionId, SessionStore as _, Shard,
    SharedStore, SignInOutcome, Subject,
};
use session_core::{JsonText, Timeouts};
use store_mysql::MySqlStore;
use store_sqlite::SqliteStore;
use test_example::Tier;
use test_support::mysql::Tables;
use test_support::sqlite::File;
use test_support::time::TIME_LIMIT;

/// Makes this program a process that writes to this file, or to the tables that begin with this
/// prefix, until it is killed.
const WRITES_TO: &str = "SESSION_TEST_WRITES_TO";
const ENTRY: &str = "number";
/// How many sessions a process writes to at the same time.
const WRITERS: usize = 8;

fn main() -> ExitCode {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .expect("a runtime");
    if let Ok(place) = std::env::var(WRITES_TO) {
        runtime.block_on(write_for_ever(&place));
        return ExitCode::FAILURE;
    }
    let kills = std::env::var("SESSION_TEST_KILLS").ok();
    let is_release = Tier::current() == Some(Tier::Release);
    let kills = kills.map_or(if is_release { 200 } else { 40 }, |kills| {
        kills.parse().expect("a number")
    });
    let runtime = Arc::new(runtime);
    let test = |store: &str, place: fn() -> (String, Box<dyn Any>)| {
        let runtime = Arc::clone(&runtime);
        let name = "processes_killed_while_they_write_lose_nothing_that_they_acknowledged";
        Trial::test(format!("{store}::{name}"), move || {
            let (place, _kept) = place();
            runtime.block_on(kill_and_check(&place, kills));
            Ok(())
        })
    };
    let sqlite = || {
        let file = File::new();
        (
            file.path().display().to_string(),
            Box::new(file) as Box<dyn Any>,
        )
    };
    let mysql = || {
        let tables = Tables::new();
        (tables.url(), Box::new(tables) as Box<dyn Any>)
    };
    let tests = vec![test("sqlite", sqlite), test("mysql", mysql)];
    libtest_mimic::run(&Arguments::from_args(), tests).exit_code()
}

async fn open(place: &str) -> SharedStore {
    match place.split_once("?prefix=") {
        Some((url, prefix)) => {
            let builder = MySqlStore::builder(url)
                .table_prefix(prefix)
                .timeout(TIME_LIMIT);
            builder.migrate().await.expect("the tables");
            Arc::new(builder.connect().await.expect("a store"))
        }
        None => {
            let builder = SqliteStore::builder(place).timeout(TIME_LIMIT);
            Arc::new(builder.open().await.expect("a store"))
        }
    }
}

/// Says what it is about to do and what was acknowledged, a line each.
async fn write_for_ever(place: &str) {
    let store = open(place).await;
    let writers = (0..WRITERS).map(|_| tokio::spawn(use_sessions(Arc::clone(&store))));
    for writer in writers.collect::<Vec<_>>() {
        writer.await.expect("it writes until it is killed");
    }
}

async fn use_sessions(store: SharedStore) {
    // Not the number of the process: another one had it before, and its sessions live.
    let name = SessionId::generate(Shard::random()).to_string();
    let subject = Subject::new(name).expect("a name");
    let mut live = Vec::new();
    for round in 0_u64.. {
        let ticket = store.ticket(&subject).await.expect("a ticket");
        let id = SessionId::generate(store.facts().sharding.shard_of(&subject));
        let record = NewRecord::new(SessionSecret::generate().hash(), Timeouts::default());
        let signed_in = store.sign_in(&ticket, id, &record, None).await;
        let is_admitted = matches!(signed_in, Ok(SignInOutcome::Admitted { .. }));
        assert!(is_admitted, "{signed_in:?}");
        println!("wrote {id} 0");
        for number in 1..=4_u64 {
            println!("writing {id} {number}");
            let value = JsonText::encode(&number).expect("a number");
            let change = Change::new().set(EntryName::new(ENTRY).expect("a name"), value);
            store.apply(id, &change, None).await.expect("a change");
            println!("wrote {id} {number}");
        }
        live.push(id);
        // Three live on, one is ended, and then all that are left.
        let leaving = match round % 5 {
            0..=2 => continue,
            3 => vec![live.swap_remove(0)],
            _ => std::mem::take(&mut live),
        };
        for id in &leaving {
            println!("ending {id} 0");
        }
        if let [id] = leaving[..] {
            let was_live = store.delete(id, Remember::Id).await.expect("an end");
            assert!(was_live);
        } else {
            let mut ended = store.revoke(&subject, None).await.expect("an end");
            ended.sort_unstable();
            let mut expected = leaving.clone();
            expected.sort_unstable();
            assert_eq!(ended, expected);
        }
        for id in &leaving {
            println!("ended {id} 0");
        }
    }
}

/// What a process said of a session.
#[derive(Debug, Default)]
struct Said {
    /// The number that was acknowledged, and the one that may have been written since.
    wrote: u64,
    writing: u64,
    ending: bool,
    ended: bool,
}

#[derive(Debug, Default)]
struct Journal(HashMap<SessionId, Said>);

impl Journal {
    fn add(&mut self, line: &str) -> SessionId {
        let mut words = line.split(' ');
        let mut word = || words.next().expect("an operation, an id and a number");
        let (verb, id, number) = (word(), word(), word());
        let id = id.parse().expect("an id");
        let number = number.parse().expect("a number");
        let said = self.0.entry(id).or_default();
        match verb {
            "writing" => said.writing = number,
            "wrote" => (said.wrote, said.writing) = (number, number),
            "ending" => said.ending = true,
            "ended" => said.ended = true,
            other => panic!("there is no operation {other}"),
        }
        id
    }

    async fn check(&self, store: &SharedStore, id: SessionId) {
        let said = self.0.get(&id).expect("a session that was written");
        match store.load(id, Freshness::Source).await.expect("an answer") {
            LoadOutcome::Live(record) => {
                assert!(!said.ended, "{id} was ended, and lives");
                let number = record.get(ENTRY).map_or("0", |number| number);
                let number = number.parse().expect("a number");
                let may_be = [said.wrote, said.writing];
                assert!(may_be.contains(&number), "{id} holds {number}: {said:?}");
            }
            _ => assert!(said.ending, "{id} is lost: {said:?}"),
        }
    }
}

struct Writer {
    process: Child,
    lines: std::io::Lines<BufReader<ChildStdout>>,
}

impl Writer {
    fn start(place: &str) -> Self {
        let program = std::env::current_exe().expect("this program");
        let mut process = Command::new(program)
            .env(WRITES_TO, place)
            .stdout(Stdio::piped())
            .spawn()
            .expect("a process");
        let said = process.stdout.take().expect("its output");
        let lines = BufReader::new(said).lines();
        Self { process, lines }
    }

    fn next(&mut self) -> Option<String> {
        self.lines.next().map(|line| line.expect("text"))
    }
}

async fn kill_and_check(place: &str, kills: usize) {
    let mut journal = Journal::default();
    for round in 0..kills.div_ceil(2) {
        let mut writers = [Writer::start(place), Writer::start(place)];
        let mut touched: Vec<_> = writers
            .iter_mut()
            .map(|writer| journal.add(&writer.next().expect("it writes")))
            .collect();
        for writer in &mut writers {
            // At another moment each time, and at another point of its work, however slow the
            // machine is.
            for _ in 0..round * 37 % 400 {
                let line = writer.next().expect("it writes");
                touched.push(journal.add(&line));
            }
            let millis = u64::try_from(round * 7 % 23).expect("a small number");
            tokio::time::sleep(Duration::from_millis(millis)).await;
            writer.process.kill().expect("it was still there");
            let status = writer.process.wait().expect("it ends");
            assert!(!status.success());
            while let Some(line) = writer.next() {
                touched.push(journal.add(&line));
            }
        }
        let store = open(place).await;
        touched.sort_unstable();
        touched.dedup();
        for id in touched {
            journal.check(&store, id).await;
        }
    }
    let store = open(place).await;
    for id in journal.0.keys() {
        journal.check(&store, *id).await;
    }
    let said = journal.0.values();
    let ended = said.clone().filter(|said| said.ended).count();
    let changes: u64 = said.map(|said| said.wrote + 1).sum();
    println!("{kills} processes killed; {changes} changes and {ended} ends acknowledged");
    assert!(
        ended > 0 && changes > 0,
        "nothing was acknowledged, so nothing was tested"
    );
}
