//! The server that handles the command's requests inside the application, on a Unix socket.

use std::fs;
use std::io;
use std::os::unix::fs::{FileTypeExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use session_core::{Sessions, StoreError};
use tokio::io::{
    AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader, BufWriter,
};
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::{Semaphore, mpsc};
use tokio::task::JoinHandle;
use tokio::time::timeout;

use crate::admin::Admin;
use crate::reply::{Failure, Reply};
use crate::request::Request;

/// The number of commands that are served at the same time. Others wait.
const MAX_CONNECTIONS: usize = 64;
/// The number of them that may list everybody's sessions. A pager keeps such a list open for long,
/// and `end` must not wait behind it.
const MAX_LISTS: usize = 4;
/// The timeout for reading a request, and for a list's wait for one of the `MAX_LISTS` permits.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum size of a request, which may name many sessions.
const MAX_REQUEST_BYTES: u64 = 1 << 20;
/// The timeout for writing a reply. Its reader may be a person with a pager.
const WRITE_TIMEOUT: Duration = Duration::from_mins(10);
/// The number of replies that are ready before the reader takes them.
const BUFFERED_REPLIES: usize = 64;

/// The server for the command `sessions` in a running application.
///
/// The [crate] has an example. A node of a cluster can also be told to give up on another one:
///
/// ```no_run
/// # async fn start(store: store_cluster::ClusterStore) -> std::io::Result<()> {
/// let sessions = session_core::Sessions::new(store.clone());
/// let _listening = session_admin::AdminServer::new(sessions)
///     .forget(move |node| { let store = store.clone(); async move { store.forget(&node).await } })
///     .listen("/run/shop/sessions.sock")
///     .await?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
#[must_use = "the server does nothing until `listen` is called"]
pub struct AdminServer(Admin);

/// The guard of a listening socket: requests are served until it is dropped.
#[derive(Debug)]
#[must_use = "the server stops when this is dropped"]
pub struct Listening {
    path: PathBuf,
    task: JoinHandle<()>,
}

impl AdminServer {
    /// Creates a server for these sessions.
    pub const fn new(sessions: Sessions) -> Self {
        Self(Admin {
            sessions,
            forget: None,
            is_external: false,
        })
    }

    /// Sets the function behind `sessions forget NODE`. It returns `false` if no node of that name
    /// has failed.
    #[doc(alias = "remove_node")]
    pub fn forget<F>(mut self, forget: impl Fn(String) -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Result<bool, StoreError>> + Send + 'static,
    {
        self.0.forget = Some(Arc::new(move |node| Box::pin(forget(node))));
        self
    }

    /// Listens on a socket at `path`, which only the user account that runs the application can
    /// open. The folder must exist.
    ///
    /// # Errors
    ///
    /// The socket cannot be created, another process listens there, or `path` is a file of another
    /// kind.
    pub async fn listen(self, path: impl AsRef<Path>) -> io::Result<Listening> {
        let path = path.as_ref().to_owned();
        if UnixStream::connect(&path).await.is_ok() {
            return Err(io::Error::new(
                io::ErrorKind::AddrInUse,
                format!("another process is already listening on {}", path.display()),
            ));
        }

        let listener = bind_private(&path).map_err(|error| {
            let why = format!("cannot listen on {}: {error}", path.display());
            io::Error::new(error.kind(), why)
        })?;
        let task = tokio::spawn(accept(listener, self.0));
        Ok(Listening { path, task })
    }
}

/// Serves each connection in a task of its own.
async fn accept(listener: UnixListener, admin: Admin) {
    let connections = Arc::new(Semaphore::new(MAX_CONNECTIONS));
    let lists = Arc::new(Semaphore::new(MAX_LISTS));

    while let Ok(permit) = Arc::clone(&connections).acquire_owned().await {
        let Ok((stream, _)) = listener.accept().await else {
            // The process may have too many open files.
            tokio::time::sleep(Duration::from_millis(100)).await;
            continue;
        };

        let admin = admin.clone();
        let lists = Arc::clone(&lists);
        tokio::spawn(async move {
            // An error ends this connection, and the command reports it.
            let _ = serve(&admin, &lists, stream).await;
            drop(permit);
        });
    }
}

/// Creates the socket in a folder that nobody else can enter, and moves it to its place once it is
/// closed to others. It also replaces the socket of a process that was killed.
fn bind_private(path: &Path) -> io::Result<UnixListener> {
    if fs::symlink_metadata(path).is_ok_and(|file| !file.file_type().is_socket()) {
        let why = "the path exists and is not a socket";
        return Err(io::Error::new(io::ErrorKind::AlreadyExists, why));
    }

    let mut name = path.file_name().unwrap_or_default().to_owned();
    name.push(format!(".{}", std::process::id()));
    let folder = path.with_file_name(name);
    fs::create_dir(&folder)?;

    // A closure, so that the folder is removed after an error, too.
    let bound = (|| {
        fs::set_permissions(&folder, fs::Permissions::from_mode(0o700))?;
        let socket = folder.join("s");
        let listener = UnixListener::bind(&socket)?;
        fs::set_permissions(&socket, fs::Permissions::from_mode(0o600))?;
        fs::rename(&socket, path)?;
        Ok(listener)
    })();

    fs::remove_dir_all(&folder)?;
    bound
}

/// Reads a request, and sends the replies, each in a line.
async fn serve(admin: &Admin, lists: &Semaphore, stream: UnixStream) -> io::Result<()> {
    let (reader, writer) = stream.into_split();
    let mut line = String::new();
    let mut reader = BufReader::new(reader.take(MAX_REQUEST_BYTES));
    timeout(TIMEOUT, reader.read_line(&mut line)).await??;
    let request: Request = serde_json::from_str(&line)?;

    // Only a list of everybody's sessions needs a permit.
    let permit = match request {
        Request::List { user: None, .. } => Some(timeout(TIMEOUT, lists.acquire()).await),
        _ => None,
    };
    let is_busy = matches!(permit, Some(Err(_)));

    let (to, mut replies) = mpsc::channel::<Reply>(BUFFERED_REPLIES);
    let mut writer = BufWriter::new(writer);
    let write = async move {
        while let Some(reply) = replies.recv().await {
            let mut line = serde_json::to_vec(&reply)?;
            line.push(b'\n');
            timeout(WRITE_TIMEOUT, writer.write_all(&line)).await??;
            if replies.is_empty() {
                timeout(WRITE_TIMEOUT, writer.flush()).await??;
            }
        }
        Ok(())
    };

    let execute = async move {
        if is_busy {
            let why = format!(
                "too many concurrent listings (the limit is {MAX_LISTS}): close any that are open \
                 in a pager, and try again"
            );
            let _ = to.send(Reply::Failed(Failure::Store(why))).await;
        } else {
            admin.handle(request, &to).await;
        }
    };

    let ((), written) = tokio::join!(execute, write);
    written
}

impl Drop for Listening {
    fn drop(&mut self) {
        self.task.abort();
        // The command then gets a clear error: there is no socket.
        let _ = fs::remove_file(&self.path);
    }
}
