//! The keys in use, as the store lists them, and whether this server has the right ones.
//!
//! Each server registers the key with which it encrypts, and renews that entry while it runs. A new
//! key gets the next generation. A server must have the newest key; older ones it may drop, and so
//! give up their sessions.
//!
//! A server also announces the keys that it only accepts. So a new key that is mistyped when a
//! server begins to encrypt with it is refused, instead of becoming the newest and locking all
//! other servers out. The documentation of `Encrypted` lists the steps of a change of keys.
//!
//! A server of Release 15 that writes unkeyed aliases announces that in the same list, so that
//! revokes on other servers refuse its sign-ins, and fail rather than miss its sessions.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use session_core::Timeouts;
use session_core::store::encryption::{KEYS, RegisteredKey, UnkeyedAliases, key_of};
use session_core::store::metadata::{self, Metadata, Stored};
use session_core::store::wait::Deadline;
use session_core::store::{ErrorKind, Remember, SessionStore, StoreError, Ticket};
use tokio::sync::Semaphore;

use super::cipher::Cipher;
use super::store::Encrypted;

/// The time for which a key counts as in use: as long as a visitor's session lasts by default.
const IN_USE: Duration = Duration::from_hours(14 * 24);

/// The time for which an announcement lasts. The periodic cleanup renews it.
const ANNOUNCED: Duration = Duration::from_mins(10);

/// The time for which calls of a refused server fail without another look at the list.
const REFUSED: Duration = Duration::from_secs(1);

/// The number of sessions that show the key of a store that has no list yet.
const SAMPLE: usize = 64;

const NOT_THE_NEWEST: &str = "its sessions are encrypted with a key that this server does not \
    have: check the key, or add the other one with `accept`. If that key is lost, run \
    `sessions end --all` on the store or, with keyed sharding, empty the store";
const NOT_ANNOUNCED: &str = "other servers expect a different new key: check the key, or \
    configure them to `accept` it first";
const LACKS_OLDER: &str = "other servers still accept an older encryption key that this server \
    does not have: this server treats sessions encrypted with that key as corrupt and, with \
    `hide_users`, cannot end them. Pass that key to `accept`";

/// The result of the last check.
#[derive(Debug)]
pub(super) struct Registry {
    /// `true` if this server's keys fit the store.
    has_key: AtomicBool,
    all_hide_users: AtomicBool,
    /// `true` while unkeyed aliases are announced.
    pub(super) has_unkeyed_aliases: Arc<AtomicBool>,
    /// `true` if this server or another hides users.
    pub(super) has_hidden_users: Arc<AtomicBool>,
    /// The generation of the key in use, or 0. If the list is cleared during a change of keys, this
    /// keeps the old key from being registered as the newest.
    generation: AtomicU32,
    /// `true` if other servers accept an earlier key that this one lacks.
    lacks_older: AtomicBool,
    /// The last refusal, and the time until which calls get it without a new check.
    refusal: Mutex<Option<(Deadline, StoreError)>>,
    /// Lets one call at a time register.
    registering: Semaphore,
    /// Lets one overdue check at a time go on in the background.
    overdue: Arc<Semaphore>,
}

impl Registry {
    pub(super) fn new() -> Self {
        Self {
            has_key: AtomicBool::new(false),
            all_hide_users: AtomicBool::new(false),
            has_unkeyed_aliases: Arc::default(),
            has_hidden_users: Arc::default(),
            generation: AtomicU32::new(0),
            lacks_older: AtomicBool::new(false),
            refusal: Mutex::new(None),
            registering: Semaphore::const_new(1),
            overdue: Arc::new(Semaphore::new(1)),
        }
    }

    /// Returns `false` if a server may be signing users in under their own names.
    pub(super) fn do_all_hide_users(&self) -> bool {
        self.all_hide_users.load(Ordering::Relaxed)
    }

    /// Warns of a key that was dropped early, or mistyped. It is also true during the last step of
    /// a change, so it is no reason to refuse the server.
    pub(super) fn warning(&self) -> Option<String> {
        let lacks_older = self.lacks_older.load(Ordering::Relaxed);
        lacks_older.then(|| LACKS_OLDER.to_owned())
    }
}

impl<S: SessionStore> Encrypted<S> {
    /// Refuses a call unless the store was found to fit this server's keys.
    pub(super) async fn require_key(&self) -> Result<(), StoreError> {
        if self.0.registry.has_key.load(Ordering::Acquire) {
            return Ok(());
        }

        let refusal = self.0.registry.refusal.lock().clone();
        match refusal {
            Some((until, error)) if !until.has_passed() => Err(error),
            _ => Box::pin(self.check_keys()).await,
        }
    }

    /// Checks the keys again. If the list cannot be read by `deadline`, as in a shard that is down,
    /// the last result holds, and the check goes on in the background.
    pub(super) async fn recheck_keys(&self, deadline: Deadline) -> Result<(), StoreError> {
        let has_key = || self.0.registry.has_key.load(Ordering::Acquire);
        if !has_key() {
            return self.check_keys().await;
        }

        let layer = self.clone();
        let mut check = Box::pin(async move { layer.check_keys().await });
        if let Some(outcome) = deadline.within(&mut check).await {
            return if has_key() { Ok(()) } else { outcome };
        }

        // If every check were cut off, this server's entries in a slow store would expire.
        if let Ok(permit) = Arc::clone(&self.0.registry.overdue).try_acquire_owned() {
            tokio::spawn(async move { (check.await, permit) });
        }
        Ok(())
    }

    /// Compares this server's keys with the store's list, and registers them if they fit.
    pub(super) async fn check_keys(&self) -> Result<(), StoreError> {
        let source = &self.0.source;
        let stored = metadata::list::<RegisteredKey>(source, KEYS).await?;
        let mut unkeyed = Vec::new();
        if stored.iter().any(|entry| entry.value.is_none()) {
            unkeyed = metadata::list::<UnkeyedAliases>(source, KEYS).await?;
            unkeyed.retain(|entry| entry.value.is_some());
        }

        // The store has replied, so its sharding is known.
        let cipher = self.cipher();
        let registry = &self.0.registry;
        let listed: Vec<_> = stored
            .iter()
            .filter_map(|entry| entry.value.as_ref())
            .collect();
        let in_use = || listed.iter().filter(|key| key.generation.is_some());

        // Without a list, the stored sessions show whether this server's key fits.
        let is_first = in_use().count() == 0 && !registry.has_key.load(Ordering::Acquire);
        let earlier =
            Some(registry.generation.load(Ordering::Relaxed)).filter(|number| *number > 0);
        let own = match entries(cipher, &listed, earlier) {
            Ok(_) if is_first && self.has_only_foreign_sessions().await? => Err(NOT_THE_NEWEST),
            own => own,
        };

        // Later calls go by this result.
        let all_hide_users = in_use().all(|key| key.hides_users);
        registry
            .all_hide_users
            .store(all_hide_users, Ordering::Relaxed);
        let has_hidden_users = cipher.hides_users || listed.iter().any(|key| key.hides_users);
        registry
            .has_hidden_users
            .store(has_hidden_users, Ordering::Relaxed);
        registry
            .has_unkeyed_aliases
            .store(!unkeyed.is_empty(), Ordering::Relaxed);
        registry.has_key.store(own.is_ok(), Ordering::Release);
        let own = own.map_err(|why| {
            let error = StoreError::new(cipher.store, ErrorKind::Config).because(why);
            *registry.refusal.lock() = Some((Deadline::after(REFUSED), error.clone()));
            error
        })?;

        let lacks_older = missed(cipher, &listed).any(|id| generation(&listed, id).is_some());
        if !registry.lacks_older.swap(lacks_older, Ordering::Relaxed) && lacks_older {
            tracing::warn!(target: "sessions", "{LACKS_OLDER}");
        }

        if let Some(generation) = own.iter().find_map(|key| key.generation) {
            registry.generation.store(generation, Ordering::Relaxed);
        }
        if let Ok(_permit) = registry.registering.try_acquire()
            && let Err(error) = self.register(&own, &stored, &unkeyed).await
        {
            // A store that is full or read-only still serves sessions.
            tracing::debug!(%error, "failed to register the encryption keys; retrying");
        }
        Ok(())
    }

    /// Returns whether a sample of the sessions is encrypted, and none with a key of this server.
    async fn has_only_foreign_sessions(&self) -> Result<bool, StoreError> {
        let Some(scan) = self.0.source.abilities().scan else {
            return Ok(false);
        };

        // The users of one shard need not wait until the others are open.
        let is_opening = self.facts().is_provisional;
        let sample = match scan.some(SAMPLE, |_| true).await {
            Err(_) if is_opening => return Ok(false),
            sample => sample?,
        };
        let mut keys = sample
            .iter()
            .filter_map(|(_, record)| key_of(record))
            .peekable();
        Ok(keys.peek().is_some() && !keys.any(|key| self.cipher().has_key(key)))
    }

    /// Keeps this server's entries on the list.
    async fn register(
        &self,
        own: &[RegisteredKey],
        stored: &[Stored<RegisteredKey>],
        unkeyed: &[Stored<UnkeyedAliases>],
    ) -> Result<(), StoreError> {
        let ticket = metadata::ticket(&self.0.source, KEYS).await?;

        for key in own {
            // A key without a generation is only announced.
            let life = key.generation.map_or(ANNOUNCED, |_| IN_USE);
            self.keep_listed(&ticket, key, life, stored).await?;
        }

        // The announcement would lapse before its sessions have ended, so it is extended, once.
        let is_extended = |entry: &Stored<_>| entry.expires_at > entry.created_at + IN_USE;
        if !unkeyed.is_empty() && !unkeyed.iter().any(is_extended) {
            self.keep_listed(&ticket, &UnkeyedAliases, Timeouts::MAX_ABSOLUTE, unkeyed)
                .await?;
        }
        Ok(())
    }

    /// Adds an entry if the list lacks it, or replaces it if it has half of its time left.
    async fn keep_listed<T: Metadata + PartialEq>(
        &self,
        ticket: &Ticket,
        value: &T,
        life: Duration,
        stored: &[Stored<T>],
    ) -> Result<(), StoreError> {
        let source = &self.0.source;
        let mut same: Vec<_> = stored
            .iter()
            .filter(|entry| entry.value.as_ref() == Some(value))
            .map(|entry| (entry.expires_at, entry.id))
            .collect();

        // Servers that start together add duplicates. Sorting makes them all keep the same one.
        same.sort_unstable();
        let is_fresh = |(expires_at, _): &mut _| *expires_at > ticket.issued_at() + life / 2;
        if same.pop_if(is_fresh).is_none() {
            metadata::insert(source, ticket, value, life).await?;
        }
        for (_, id) in same {
            source.delete(id, Remember::Id).await?;
        }
        Ok(())
    }
}

/// Returns the entries that a server adds to the list, or why it is refused. `earlier` is the
/// generation that its key had at the last check.
fn entries(
    cipher: &Cipher,
    listed: &[&RegisteredKey],
    earlier: Option<u32>,
) -> Result<Vec<RegisteredKey>, &'static str> {
    let newest = |is_known: bool| {
        let keys = listed
            .iter()
            .filter(|key| cipher.has_key(&key.id) == is_known);
        keys.filter_map(|key| key.generation).max()
    };
    let newest_known = newest(true);
    let newest_unknown = newest(false);

    // The newest key that this server lacks must be older than the newest that it has.
    if newest_unknown.is_some() && newest_unknown >= newest_known {
        return Err(NOT_THE_NEWEST);
    }

    let mut own: Vec<_> = cipher
        .keys
        .iter()
        .map(|key| RegisteredKey {
            id: key.id().to_owned(),
            generation: None,
            hides_users: cipher.hides_users,
        })
        .collect();

    if let Some(key) = own.first_mut().filter(|_| cipher.key_in_use().is_some()) {
        // Nobody has announced this key, but another new one is expected: this may be a typo.
        let is_unknown = !listed.iter().any(|other| other.id == key.id);
        if is_unknown && missed(cipher, listed).any(|id| generation(listed, id).is_none()) {
            return Err(NOT_ANNOUNCED);
        }

        let next = newest_known.unwrap_or(0).saturating_add(1);
        key.generation = Some(generation(listed, &key.id).or(earlier).unwrap_or(next));
    }
    Ok(own)
}

/// The keys that other servers announce, and this one lacks.
fn missed<'a>(cipher: &Cipher, listed: &[&'a RegisteredKey]) -> impl Iterator<Item = &'a str> {
    let announced = listed.iter().filter(|key| key.generation.is_none());
    announced
        .map(|key| key.id.as_str())
        .filter(|id| !cipher.has_key(id))
}

/// The generation of a key, if it has encrypted anything.
fn generation(listed: &[&RegisteredKey], id: &str) -> Option<u32> {
    let entries = listed.iter().filter(|key| key.id == id);
    entries.filter_map(|key| key.generation).max()
}
