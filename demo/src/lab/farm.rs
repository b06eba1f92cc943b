//! Everything that the lab runs: servers, storage, balancer and visitors.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::sync::{Mutex, MutexGuard, watch};
use tokio::time::timeout;

use super::balancer::{Balancer, RoundRobin};
use super::http::Http;
use super::machines::Machines;
use super::page_user::PageUser;
use super::status::Statuses;
use super::storage::{Storage, StorageView};
use super::visitors::Visitors;

/// The time that an action waits for the one before it.
const LOCK_TIMEOUT: Duration = Duration::from_secs(5);
/// The timeout for all visitors to sign in.
const SIGN_IN_TIMEOUT: Duration = Duration::from_secs(20);
/// The interval at which each visitor asks for the session.
const ROUND: Duration = Duration::from_secs(1);

/// The servers, with all who use them.
#[derive(Debug)]
pub(super) struct Farm {
    pub(super) http: Http,
    pub(super) statuses: Arc<Statuses>,
    pub(super) balancer: Arc<Balancer>,
    pub(super) visitors: Visitors,
    pub(super) you: PageUser,
    pub(super) your_round_robin: RoundRobin,
    pub(super) storage: Arc<StorageView>,
    /// The latest state, for all open pages.
    pub(super) snapshots: watch::Sender<Arc<str>>,
    /// `true` from a measured failure until the next repair. Meanwhile no visitor signs in again.
    pub(super) is_loss_on_show: AtomicBool,
    machines: Mutex<Machines>,
}

impl Farm {
    pub(super) fn new(storage: Storage) -> Self {
        let http = Http::new();
        let statuses = Arc::<Statuses>::default();
        let balancer = Arc::new(Balancer::new(http.clone(), Arc::clone(&statuses)));
        Self {
            visitors: Visitors::new(Arc::clone(&balancer)),
            you: PageUser::default(),
            your_round_robin: RoundRobin::default(),
            storage: Arc::clone(&storage.view),
            machines: Mutex::new(Machines::new(storage, Arc::clone(&statuses), http.clone())),
            snapshots: watch::Sender::new("".into()),
            is_loss_on_show: AtomicBool::new(false),
            http,
            statuses,
            balancer,
        }
    }

    /// Returns the processes, to start or kill some of them.
    ///
    /// # Errors
    ///
    /// A message that somebody else has been doing that for too long.
    pub(super) async fn machines(&self) -> Result<MutexGuard<'_, Machines>, String> {
        let machines = timeout(LOCK_TIMEOUT, self.machines.lock()).await;
        machines.map_err(|_| "Another action is still under way. Try again in a moment.".to_owned())
    }

    /// Starts what is not running, and signs in the visitors who are signed out.
    ///
    /// # Errors
    ///
    /// A message that names what does not start, or says that somebody cannot sign in.
    pub(super) async fn restore(&self, machines: &mut Machines) -> Result<(), String> {
        machines.start_all().await?;
        self.is_loss_on_show.store(false, Ordering::Relaxed);

        let all_sign_in = async {
            loop {
                self.visitors.visit(Duration::ZERO).await;
                if self.visitors.sign_in().await {
                    break;
                }
            }
            self.visitors.visit(Duration::ZERO).await;
        };
        let signed_in = timeout(SIGN_IN_TIMEOUT, all_sign_in).await;
        signed_in.map_err(|_| "Some visitors cannot sign in.".to_owned())
    }

    /// Lets the visitors use the site forever. While everything is up and no loss is on show,
    /// those who were signed out sign in again.
    pub(super) async fn run_visitors(&self) {
        loop {
            self.visitors.visit(ROUND).await;
            if self.statuses.is_all_up()
                && let Ok(_nobody_kills) = self.machines.try_lock()
                && !self.is_loss_on_show.load(Ordering::Relaxed)
            {
                self.visitors.sign_in().await;
            }
        }
    }

    /// Kills all processes.
    pub(super) async fn end(&self) {
        // If an action is still under way, the processes end with the lab's own.
        if let Ok(mut machines) = self.machines().await {
            machines.end().await;
        }
    }
}
