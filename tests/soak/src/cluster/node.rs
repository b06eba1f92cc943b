//! A node of the cluster: it serves the requests on its input, and ends with it.

use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use session_core::store::record::{EntryName, Renewal};
use session_core::store::{
    Applied, ApplyOutcome, Change, Clock, CreateOutcome, Freshness, LoadOutcome, NewRecord,
    Remember, SessionStore, SignInLimit, SignInOutcome, Status, StoreError, Timestamp,
};
use session_core::{LimitPolicy, SystemClock, Timeouts};
use store_cluster::{ClusterStore, Credentials, WriteAck};
use test_servers::nodes::serve_requests;

use crate::cluster::authority::CLUSTER;
use crate::cluster::protocol::{Progress, Request, Response, secret, shown};
use crate::recorded::text;

/// The options of a node.
#[derive(Debug, clap::Args)]
pub struct Options {
    /// Its name
    #[arg(long)]
    pub name: String,
    /// The address to listen on
    #[arg(long)]
    pub listen: String,
    /// The addresses of the other nodes
    #[arg(long)]
    pub seed: Vec<String>,
    /// The certificate of the authority
    #[arg(long)]
    pub authority: PathBuf,
    /// Its own certificate
    #[arg(long)]
    pub certificate: PathBuf,
    /// The key of that
    #[arg(long)]
    pub key: PathBuf,
    /// Let changes wait for no other node
    #[arg(long)]
    pub local: bool,
    /// The number of nodes that start an empty cluster together
    #[arg(long)]
    pub expect: Option<usize>,
    /// The timeout of a call, in seconds
    #[arg(long)]
    pub timeout: Option<u64>,
    /// By how many milliseconds its clock differs from the machine's
    #[arg(long, default_value_t = 0, allow_negative_numbers = true)]
    pub clock: i64,
}

/// The machine's clock, and how far this node's is off.
#[derive(Clone, Debug)]
struct Stepped(Arc<AtomicI64>);

impl Clock for Stepped {
    fn now(&self) -> Timestamp {
        SystemClock.now().shifted(self.0.load(Ordering::Relaxed))
    }
}

/// Runs a node until its input ends, or it has left.
///
/// # Errors
///
/// If it cannot be started.
pub async fn serve(options: &Options) -> Result<(), String> {
    let offset = Arc::new(AtomicI64::new(options.clock));
    let mut builder = ClusterStore::builder(CLUSTER)
        .listen(&options.listen)
        .node(&options.name)
        .seeds(options.seed.iter().map(String::as_str))
        .credentials(Credentials::files(
            &options.authority,
            &options.certificate,
            &options.key,
        ))
        .clock(Stepped(Arc::clone(&offset)));
    if options.local {
        builder = builder.acknowledge(WriteAck::Local);
    }
    if let Some(nodes) = options.expect {
        builder = builder.expected_nodes(nodes);
    }
    if let Some(seconds) = options.timeout {
        builder = builder.timeout(Duration::from_secs(seconds));
    }

    let store = builder.start().await.map_err(|error| describe(&error))?;
    serve_requests(
        |request| {
            let (store, offset) = (store.clone(), Arc::clone(&offset));
            async move {
                let done = follow(&store, request, &offset).await;
                done.unwrap_or_else(|error| match error.applied() {
                    Applied::No => Response::Refused(describe(&error)),
                    Applied::Unknown => Response::Unknown(describe(&error)),
                })
            }
        },
        |request| matches!(request, Request::Leave),
    )
    .await
}

async fn follow(
    store: &ClusterStore,
    request: Request,
    offset: &AtomicI64,
) -> Result<Response, StoreError> {
    Ok(match request {
        Request::Create { id, secret, life } => {
            match store.create(id, &record(secret, life)).await? {
                CreateOutcome::Created(record) => Response::Live(shown(&record)),
                CreateOutcome::Exists => Response::Conflict,
            }
        }
        Request::SignIn {
            id,
            subject,
            secret,
            life,
            limit,
        } => {
            let ticket = store.ticket(&subject).await?;
            let limit = limit.and_then(NonZeroUsize::new).map(|max| SignInLimit {
                max,
                policy: LimitPolicy::EndOldest,
            });
            let new = record(secret, life);
            match store.sign_in(&ticket, id, &new, limit).await? {
                SignInOutcome::Admitted { record, .. } => Response::Live(shown(&record)),
                _ => Response::Conflict,
            }
        }
        Request::Write {
            id,
            entries,
            padding,
        } => {
            let change = entries
                .iter()
                .fold(Change::new(), |change, (name, number)| {
                    let name = EntryName::new(name).expect("a name");
                    change.set(name, text(*number, padding))
                });
            applied(store.apply(id, &change.touch(), None).await?)
        }
        Request::Touch { id } => applied(store.apply(id, &Change::new().touch(), None).await?),
        Request::Renew {
            id,
            issue,
            replaces,
        } => {
            let change = Change::new().renew(Renewal {
                issue: secret(issue),
                replaces: secret(replaces),
                soft: false,
            });
            applied(store.apply(id, &change, None).await?)
        }
        Request::Load { id } => match store.load(id, Freshness::Any).await? {
            LoadOutcome::Live(record) => Response::Live(shown(&record)),
            LoadOutcome::Ended(_) | LoadOutcome::Absent => Response::Gone,
        },
        Request::Delete { id } => match store.delete(id, Remember::Secrets).await? {
            true => Response::Ended(vec![id]),
            false => Response::Gone,
        },
        Request::Revoke { subject, except } => {
            Response::Ended(store.revoke(&subject, except).await?)
        }
        Request::Progress => Response::Progress(Progress {
            known: store.known(),
            is_ready: store.is_ready(),
            sessions: store.usage().sessions,
        }),
        Request::Health => Response::Health(store.status().await?.into()),
        Request::Digest { after } => Response::Digest(store.digest(Timestamp::from_millis(after))),
        Request::Clock { offset: to } => {
            offset.store(to, Ordering::Relaxed);
            Response::Done
        }
        Request::Forget { node } => match store.forget(&node).await? {
            true => Response::Done,
            false => Response::Refused(format!("{node} is up, or unknown")),
        },
        Request::Leave => store.clone().leave().await.map(|()| Response::Done)?,
    })
}

fn applied(application: ApplyOutcome) -> Response {
    match application {
        ApplyOutcome::Applied { previous, record } => Response::Wrote {
            before: shown(&previous),
            after: shown(&record),
        },
        ApplyOutcome::Absent => Response::Gone,
        ApplyOutcome::Conflict => Response::Conflict,
    }
}

fn record(number: u64, life: u64) -> NewRecord {
    let life = Duration::from_millis(life);
    let timeouts = Timeouts::new(life).without_idle().without_renewal();
    NewRecord::new(secret(number), timeouts)
}

fn describe(error: &StoreError) -> String {
    let source = std::error::Error::source(error);
    source.map_or_else(|| error.to_string(), |source| format!("{error}: {source}"))
}
