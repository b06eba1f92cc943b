//! The sessions and the users that a recipe is given.

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, mpsc};
use std::time::Duration;

use session_tower::{
    BoxError, Event, ManualClock, SessionLayer, Sessions, Site, Subject, Timeouts, Users,
};
use store_memory::MemoryStore;
use test_intercept::{Fault, Intercept, Script, Verb};
use tokio::net::TcpListener;

use crate::User;

/// The application's users. Everybody's password is `wonderland`.
#[derive(Clone, Default)]
pub struct Db {
    pub users: test_example::Db,
    notes: Arc<Mutex<HashMap<String, String>>>,
}

impl Db {
    pub async fn verify(&self, name: &str, password: &str) -> Result<Option<User>, BoxError> {
        match password {
            "wonderland" => Ok(Some(User::new(name))),
            "fail" => Err("a secret of the database".into()),
            "panic" => panic!("on purpose"),
            _ => Ok(None),
        }
    }

    pub async fn note(&self, user: &User) -> Result<String, BoxError> {
        let notes = self.notes.lock().unwrap();
        Ok(notes.get(&user.name).cloned().unwrap_or_default())
    }

    pub async fn save_note(&self, user: &User, text: &str) -> Result<(), BoxError> {
        let mut notes = self.notes.lock().unwrap();
        notes.insert(user.name.clone(), text.to_owned());
        Ok(())
    }
}

impl Users for Db {
    type User = User;

    async fn load(&self, id: &Subject) -> Result<Option<User>, BoxError> {
        self.users.load(id).await
    }

    fn id(user: &User) -> String {
        test_example::Db::id(user)
    }

    fn stamp(user: &User) -> impl AsRef<[u8]> {
        test_example::Db::stamp(user)
    }
}

/// Sessions with a clock that stands still, and a store that can fail.
pub struct World {
    pub clock: ManualClock,
    pub db: Db,
    pub sessions: Sessions,
    pub site: Site,
    pub store: Intercept<MemoryStore, Script>,
    /// The client's address in each event.
    addresses: mpsc::Receiver<Option<IpAddr>>,
}

impl Default for World {
    fn default() -> Self {
        let clock = ManualClock::default();
        let db = Db::default();
        let store = MemoryStore::builder().clock(clock.clone()).build();
        let store = Intercept::new(store, Script::default());

        let (sender, addresses) = mpsc::channel();
        let sessions = Sessions::builder(store.clone())
            .clock(clock.clone())
            // Some recipes run on a development address, where this is not the default.
            .timeouts(Timeouts::default().with_renewal(Duration::from_mins(15)))
            .users(db.users.clone())
            .observer(move |event: &Event| _ = sender.send(event.client.address))
            .build();

        let site = Site::new("https://app.test").unwrap();
        Self {
            clock,
            db,
            sessions,
            site,
            store,
            addresses,
        }
    }
}

impl World {
    pub fn layer(&self) -> SessionLayer {
        SessionLayer::for_site(self.sessions.clone(), &self.site)
    }

    pub fn begin_outage(&self) {
        self.store.fail_all(&Verb::WRITES, Fault::Refused);
        self.store.fail_all(&[Verb::Load], Fault::Refused);
    }

    #[track_caller]
    pub fn assert_address_was_logged(&self) {
        assert_eq!(self.addresses.try_recv(), Ok(Some([127, 0, 0, 1].into())));
    }
}

/// Listens on a free port of this machine.
pub async fn listen() -> (TcpListener, SocketAddr) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    (listener, address)
}
