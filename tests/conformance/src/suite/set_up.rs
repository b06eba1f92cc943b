//! The set-ups for a store on a server, and for one in a file.

use std::any::Any;
use std::fmt::Debug;
use std::future::ready;
use std::path::PathBuf;
use std::sync::Arc;

use futures_util::FutureExt as _;
use session_core::store::SessionStore;

use super::Suite;
use crate::backend::{Backend, Kind, temporary_path};

impl Suite {
    /// The suite for a store on the server at `address`: `host:port`, or a URL with one host and an
    /// explicit port. See the [crate's documentation](crate) for an example.
    ///
    /// The suite calls `open` many times: for two handles, in a second process, and with the host
    /// and port replaced by those of a proxy that breaks connections. So `open` must connect to the
    /// address that it is passed, lead to the same data each time, and delete nothing.
    ///
    /// The second process is the test program again, so **what `main` does before
    /// [`Suite::main`] runs there too.** To start a server or empty a database, use
    /// [`Suite::in_container`].
    pub fn on_server<F, T, S, E>(address: impl Into<String>, open: F) -> Self
    where
        F: Fn(String) -> T + Send + Sync + 'static,
        T: Future<Output = Result<S, E>> + Send + 'static,
        S: SessionStore,
        E: Debug,
    {
        let address = address.into();
        Self::in_container(move || ready((address.clone(), ())), open)
    }

    /// As [`Suite::on_server`], for a server that the test starts or prepares. `start` runs once,
    /// before the first case. It returns the address, and a guard that is dropped after the last
    /// case, such as a container of `testcontainers`.
    ///
    /// ```no_run
    /// # use session_conformance::Suite;
    /// # use store_redis::RedisStore as MyStore;
    /// # struct MyServer;
    /// # impl MyServer { fn start() -> Self { Self } fn url(&self) -> String { String::new() } }
    /// let start = || async {
    ///     let server = MyServer::start();
    ///     (server.url(), server)
    /// };
    /// let suite = Suite::in_container(start, |url| async move { MyStore::connect(&url).await });
    /// ```
    #[doc(alias("testcontainers", "docker"))]
    pub fn in_container<B, G, F, T, S, E>(
        start: impl Fn() -> B + Send + Sync + 'static,
        open: F,
    ) -> Self
    where
        B: Future<Output = (String, G)> + Send + 'static,
        G: Any + Send,
        F: Fn(String) -> T + Send + Sync + 'static,
        T: Future<Output = Result<S, E>> + Send + 'static,
        S: SessionStore,
        E: Debug,
    {
        let start = move || start().map(|(address, guard)| (vec![address], guard));
        Self::in_containers(start, open)
    }

    /// As [`Suite::in_container`], for a database of several [nodes](Suite::nodes). `start` returns
    /// the address of each.
    pub fn in_containers<B, G, F, T, S, E>(
        start: impl Fn() -> B + Send + Sync + 'static,
        open: F,
    ) -> Self
    where
        B: Future<Output = (Vec<String>, G)> + Send + 'static,
        G: Any + Send,
        F: Fn(String) -> T + Send + Sync + 'static,
        T: Future<Output = Result<S, E>> + Send + 'static,
        S: SessionStore,
        E: Debug,
    {
        Self::on_backend(Backend::new(Kind::Server, start, open))
    }

    /// The suite for a store in a file that several processes can open. `open` gets a path in a new
    /// temporary directory, for two handles and in a second process, as with [`Suite::on_server`].
    ///
    /// ```
    /// # use store_sqlite::SqliteStore as MyStore;
    /// let suite = session_conformance::Suite::in_file(MyStore::open);
    /// ```
    pub fn in_file<F, T, S, E>(open: F) -> Self
    where
        F: Fn(PathBuf) -> T + Send + Sync + 'static,
        T: Future<Output = Result<S, E>> + Send + 'static,
        S: SessionStore,
        E: Debug,
    {
        let open = move |path: String| open(path.into());
        Self::on_backend(Backend::new(Kind::File, temporary_path, open))
    }

    /// As [`Suite::neighbour`], where `open` gets the server's address or the file's path.
    ///
    /// # Panics
    ///
    /// If the suite was made by [`Suite::new`], which has no address.
    pub fn neighbour_at<F, T, S, E>(self, open: F) -> Self
    where
        F: Fn(String) -> T + Send + Sync + 'static,
        T: Future<Output = Result<S, E>> + Send + 'static,
        S: SessionStore,
        E: Debug,
    {
        let backend = self
            .backend
            .clone()
            .expect("Suite::new has no address: use Suite::neighbour");
        let open = Arc::new(open);

        self.neighbour(move || {
            let backend = Arc::clone(&backend);
            let open = Arc::clone(&open);
            async move {
                let address = backend.address().await.to_owned();
                open(address).await.expect("the neighbour")
            }
        })
    }

    /// Adds the addresses of the database's other nodes. The first may be among them.
    ///
    /// The suite then opens a handle on each node, and its second process uses the last. The cases
    /// that write through one and read through another run while the suite writes large sessions,
    /// so that nodes fall behind. [`Suite::busy_with`] adds more load.
    ///
    /// ```
    /// # use session_conformance::Suite;
    /// # use store_redis::RedisStore as MyStore;
    /// let open = |url: String| async move { MyStore::connect(&url).await };
    /// let suite = Suite::on_server("mydb://127.0.0.1:4001", open)
    ///     .nodes(["mydb://127.0.0.1:4002", "mydb://127.0.0.1:4003"]);
    /// ```
    ///
    /// # Panics
    ///
    /// If the suite is not on a server.
    #[doc(alias("replicas", "cluster"))]
    pub fn nodes(self, addresses: impl IntoIterator<Item: Into<String>>) -> Self {
        let addresses = addresses.into_iter().map(Into::into);
        self.server("nodes").more_nodes.lock().extend(addresses);
        self
    }

    /// Adds load of one's own to that of [`Suite::nodes`]. `work` gets the first node's address,
    /// and does what makes the others lag, such as an update of 30,000 rows in another table. It is
    /// called again and again while those cases run, and fails them if it panics.
    ///
    /// # Panics
    ///
    /// If the suite is not on a server.
    #[doc(alias = "load")]
    pub fn busy_with<F, T>(mut self, work: F) -> Self
    where
        F: Fn(String) -> T + Send + Sync + 'static,
        T: Future<Output = ()> + Send + 'static,
    {
        self.server("busy_with");
        self.work = Some(Arc::new(move |address| work(address).boxed()));
        self
    }

    /// Lets the suite check that a refusal is taken neither for "no rows" nor for success. `switch`
    /// gets the first node's address. With `true` it makes the server answer requests with an
    /// error, as by a quota, a fail point or a renamed table. With `false` it undoes that.
    ///
    /// # Panics
    ///
    /// If the suite is not on a server.
    #[doc(alias("throttle", "overload"))]
    pub fn refusing<F, T>(mut self, switch: F) -> Self
    where
        F: Fn(String, bool) -> T + Send + Sync + 'static,
        T: Future<Output = ()> + Send + 'static,
    {
        self.server("refusing");
        self.refuse = Some(Arc::new(move |address, is_on| {
            switch(address, is_on).boxed()
        }));
        self
    }

    /// The server, without which `method` could not be obeyed.
    fn server(&self, method: &str) -> &Backend {
        match self.backend.as_deref() {
            Some(backend) if backend.kind == Kind::Server => backend,
            _ => panic!("Suite::{method} needs the address of a server: use Suite::on_server"),
        }
    }

    fn on_backend(backend: Backend) -> Self {
        let backend = Arc::new(backend);
        let opener = Arc::clone(&backend);

        let mut suite = Self::new(move || Arc::clone(&opener).open_handles());
        suite.backend = Some(backend);
        suite
    }
}
