//! A browser with its cookies, behind a gateway that may spoil them.

use http::{Response, request};
use hyper::body::Incoming;
use session_core::SessionHandle;
use test_example::CookieJar;

use crate::client::{get, post, set_cookies, text, with};
use crate::site::IntoResponse;
use crate::world::World;

pub(crate) const COOKIE: &str = "__Host-id";

/// The treatment of cookies between a browser and the application.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) enum Gateway {
    #[default]
    Faithful,
    /// Passes on only the first `Set-Cookie` of a response.
    FirstOnly,
    LastOnly,
    /// Joins all `Set-Cookie` headers of a response with commas.
    Joined,
    /// Passes on only the session's cookie of a request.
    OneName,
}

impl Gateway {
    pub(crate) const ALL: [Self; 5] = [
        Self::Faithful,
        Self::FirstOnly,
        Self::LastOnly,
        Self::Joined,
        Self::OneName,
    ];

    fn pass(self, headers: &[&str]) -> Vec<String> {
        let owned = |header: &&str| (*header).to_owned();
        match self {
            Self::Faithful | Self::OneName => headers.iter().map(owned).collect(),
            Self::FirstOnly => Vec::from_iter(headers.first().map(owned)),
            Self::LastOnly => Vec::from_iter(headers.last().map(owned)),
            Self::Joined => Vec::from_iter(headers.first().map(|_| headers.join(", "))),
        }
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Browser {
    pub(crate) gateway: Gateway,
    pub(crate) jar: CookieJar,
    /// The `Max-Age` with which the session's cookie was last set.
    pub(crate) max_age: Option<u64>,
}

impl Browser {
    pub(crate) fn behind(gateway: Gateway) -> Self {
        Self {
            gateway,
            ..Self::default()
        }
    }

    /// The `Cookie` header that reaches the application.
    pub(crate) fn cookies(&self) -> String {
        let passes =
            |pair: &String| self.gateway != Gateway::OneName || pair.starts_with("__Host-id=");
        Vec::from_iter(self.jar.pairs().filter(passes)).join("; ")
    }

    pub(crate) fn cookie_names(&self) -> Vec<String> {
        let name = |pair: String| pair.split_once('=').unwrap().0.to_owned();
        self.jar.pairs().map(name).collect()
    }

    /// The session's cookie, as `name=value`.
    pub(crate) fn cookie(&self) -> String {
        let mut pairs = self.jar.pairs();
        pairs.find(|pair| pair.starts_with("__Host-id=")).unwrap()
    }

    pub(crate) fn send(&self, request: request::Builder) -> request::Builder {
        with(request, &self.cookies()).header("user-agent", "Mozilla/5.0")
    }

    pub(crate) fn request(&self) -> request::Builder {
        self.send(post("/")).header("sec-fetch-dest", "document")
    }

    pub(crate) fn image(&self) -> request::Builder {
        self.send(get("/")).header("sec-fetch-dest", "image")
    }

    /// Stores cookies as RFC 6265 says: the last valid attribute counts, `Max-Age` outranks
    /// `Expires`, and text after a date is ignored.
    pub(crate) fn receive(&mut self, response: &Response<Incoming>) {
        for header in self.gateway.pass(&set_cookies(response)) {
            let (pair, attributes) = header.split_once("; ").unwrap();
            let (name, _) = pair.split_once('=').unwrap();

            let mut attributes = attributes.rsplit("; ");
            let max_age = attributes.find_map(|text| text.strip_prefix("Max-Age=")?.parse().ok());
            let is_expired = max_age.map_or(header.contains("Jan 1970"), |seconds| seconds == 0);

            if is_expired {
                self.jar.store([format!("{name}=;")]);
            } else {
                self.jar.store([&header]);
            }
            if name == COOKIE {
                self.max_age = max_age;
            }
        }
    }

    /// Plays a request that has to succeed, and returns the body of its response.
    pub(crate) async fn play<F>(
        &mut self,
        world: &World,
        handler: impl FnOnce(SessionHandle) -> F + Send + 'static,
    ) -> String
    where
        F: Future<Output: IntoResponse> + Send + 'static,
    {
        let response = world.play(self.request(), handler).await;
        assert_eq!(response.status(), 200, "{:?}", self.gateway);
        self.receive(&response);
        text(response).await
    }

    /// Opens a page, and returns who is signed in.
    pub(crate) async fn user(&mut self, world: &World) -> String {
        let response = world.request(self.send(get("/greet"))).await;
        self.receive(&response);
        text(response).await
    }
}
