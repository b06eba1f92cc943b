//! `cluster://` stores: this program runs a node of a cluster that keeps the sessions of all its
//! nodes.

mod certificates;

use std::net::IpAddr;

use store_cluster::ClusterStore;
use url::Url;

pub use self::certificates::Certificates;

/// A cluster node that runs in this process. Clones refer to the same node.
#[derive(Clone, Debug)]
pub(crate) struct Node {
    pub(crate) store: ClusterStore,
    /// The name of the node.
    pub(crate) name: String,
}

impl Node {
    /// Takes the node that was started by `url`.
    pub(crate) fn new(store: ClusterStore, url: &str) -> Self {
        let url = Url::parse(url).ok();
        let cluster = url.as_ref().map_or_default(Url::username).to_owned();
        let name = url
            .and_then(|url| option(&url, "node"))
            .unwrap_or_else(|| store.address().to_string());
        tracing::info!(cluster, node = name, address = %store.address(), "cluster node started");
        Self { store, name }
    }

    /// Leaves the cluster, so that the other nodes do not wait for this one.
    pub(crate) async fn leave(self) {
        match self.store.leave().await {
            Ok(()) => tracing::info!("left the cluster: all changes made here are replicated"),
            Err(error) => {
                tracing::warn!(%error, "left the cluster, but some nodes may lack the latest changes made here");
            }
        }
    }
}

/// Completes a `cluster://` URL: by the name of this server, and by certificates in the default
/// directory. Creates missing certificates only there, and only for a node on a loopback address:
/// nodes on other machines would not have the same ones. Every other URL stays as it is.
///
/// # Errors
///
/// A message that names the missing certificates and the command that creates them.
pub(crate) fn completed(text: &str, name: Option<&str>) -> Result<String, String> {
    let Some(mut url) = Url::parse(text)
        .ok()
        .filter(|url| url.scheme() == "cluster")
    else {
        return Ok(text.to_owned());
    };

    if let Some(name) = name.filter(|_| option(&url, "node").is_none()) {
        url.query_pairs_mut().append_pair("node", name);
    }

    if option(&url, "plaintext").is_none() && !url.username().is_empty() {
        let dir = option(&url, "certs");
        let certificates =
            Certificates::new(url.username().to_owned(), dir.as_ref().map(Into::into));
        if dir.is_none() {
            // All nodes need the same authority, and only local ones would find a new one.
            if is_loopback(&url) {
                tracing::info!("{}", certificates.make()?);
            }
            let dir = certificates.dir().display().to_string();
            url.query_pairs_mut().append_pair("certs", &dir);
        }
        certificates.check()?;
    }

    Ok(url.into())
}

fn option(url: &Url, name: &str) -> Option<String> {
    let mut options = url.query_pairs();
    let (_, value) = options.find(|(known, _)| known == name)?;
    Some(value.into_owned())
}

fn is_loopback(url: &Url) -> bool {
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}
