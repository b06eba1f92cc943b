//! The recorded data that keeps somebody out: a session's site, a cancelled sign-in, an undated
//! single sign-on, the anchors of one-time links, and the counts of attempts.

use std::net::IpAddr;
use std::time::Duration;

use serde_json::{Value, json};
use session_core::adapter::RequestOrigin;
use session_core::store::SharedStore;
use session_core::{
    AttemptLimit, Client, Key, LinkPurpose, ManualClock, ProviderSession, SessionError,
    SessionHandle, Sessions, Timestamp,
};

use crate::proofs::Names;
use crate::stories::{Browser, Failure};

const HOUR: Duration = Duration::from_hours(1);
const CODE: Key<u32> = Key::new("code");
const NEW_ADDRESS: LinkPurpose<String> = LinkPurpose::new("new address", HOUR, |user| user);
const PINS: AttemptLimit = AttemptLimit::new("pin", 1, HOUR).per_client(1);

/// The addresses of two clients, from the ranges for documentation.
const GUESSER: &str = "203.0.113.7";
const OWNER: &str = "2001:db8::7";

/// An application that shares its store with another site, and limits attempts.
#[derive(Debug)]
pub struct Safeguards {
    sessions: Sessions,
}

impl Safeguards {
    /// Starts it.
    #[must_use]
    pub fn new(store: SharedStore) -> Self {
        let builder = Sessions::builder(store).users(Names);
        Self {
            sessions: builder.cleanup_interval(None).build(),
        }
    }

    /// Makes the records, and returns what their owners hold. The clock must not move afterwards.
    ///
    /// # Errors
    ///
    /// Those of the store and of the sessions.
    pub async fn play(&self, clock: &ManualClock) -> Result<Value, Failure> {
        Ok(json!({
            "of a site": self.sign_in_at_the_shop().await?,
            "cancelled": [self.cancel_sign_in().await?, self.cancel_sign_in().await?],
            "undated": self.sign_on_without_a_time().await?,
            "links": self.issue_links().await?,
            "waits": self.use_up_attempts(clock).await?,
        }))
    }

    /// Checks that what `play` returned still admits and refuses the same people.
    ///
    /// # Errors
    ///
    /// Those of the store and of the sessions.
    ///
    /// # Panics
    ///
    /// If it does not, with `place` as the message.
    pub async fn check(&self, held: &Value, place: &str) -> Result<(), Failure> {
        self.check_site(&held["of a site"], place).await?;
        self.check_cancelled(&held["cancelled"], place).await?;
        self.check_undated(&held["undated"], place).await?;
        self.check_links(&held["links"], place).await?;
        self.check_attempts(&held["waits"], place).await
    }

    fn open_at(&self, host: &str, domain: Option<&str>, cookie: Option<&str>) -> SessionHandle {
        let presented = self
            .sessions
            .read(cookie.map(str::as_bytes))
            .with_origin(RequestOrigin::Own, "its own page")
            .of_site(host, domain);
        self.sessions.open(presented)
    }

    async fn sign_in_at_the_shop(&self) -> Result<String, Failure> {
        let session = self.open_at("shop.example.com", None, None);
        session.sign_in_as(&"rita".to_owned()).await?;

        let mut browser = Browser::default();
        browser.close(session).await;
        Ok(browser.cookie)
    }

    async fn check_site(&self, cookie: &Value, place: &str) -> Result<(), Failure> {
        for (host, domain, expected) in [
            ("blog.example.com", None, None),
            ("blog.example.com", Some("example.com"), Some("rita")),
            ("shop.example.com", None, Some("rita")),
        ] {
            let user = self
                .open_at(host, domain, cookie.as_str())
                .subject()
                .await?;
            assert_eq!(user.as_deref(), expected, "{place}: {host}, {domain:?}");
        }
        Ok(())
    }

    /// Leaves a browser with the code of Sven's cancelled sign-in.
    async fn cancel_sign_in(&self) -> Result<String, Failure> {
        let mut browser = Browser::default();
        let begin = async |session: &SessionHandle| {
            let sign_in = session.sign_in_as(&"sven".to_owned());
            sign_in.require_second_factor("/").await?;
            session.insert(CODE, &123_456).await
        };
        browser.act(&self.sessions, begin).await?;

        let cancel = async |session: &SessionHandle| session.cancel_sign_in().await;
        browser.act(&self.sessions, cancel).await?;
        Ok(browser.cookie)
    }

    async fn check_cancelled(&self, cookies: &Value, place: &str) -> Result<(), Failure> {
        for (cookie, user, expected) in [
            (&cookies[0], "sven", Some(123_456)),
            (&cookies[1], "tara", None),
        ] {
            let session = Browser::holding(cookie.as_str().unwrap()).open(&self.sessions);
            session.sign_in_as(&user.to_owned()).await?;
            assert_eq!(session.get(CODE).await?, expected, "{place}: {user}");
        }
        Ok(())
    }

    async fn sign_on_without_a_time(&self) -> Result<String, Failure> {
        let provider = ProviderSession::new("https://login.example", Some("user-8"), None);
        let sign_in = async |session: &SessionHandle| {
            let sign_in = session.sign_in_as(&"uma".to_owned());
            sign_in.provider(provider).await
        };

        let mut browser = Browser::default();
        browser.act(&self.sessions, sign_in).await?;
        Ok(browser.cookie)
    }

    async fn check_undated(&self, cookie: &Value, place: &str) -> Result<(), Failure> {
        let session = Browser::holding(cookie.as_str().unwrap()).open(&self.sessions);
        let identity = session.identity().await?.expect(place);

        let undated = Timestamp::from_millis(1);
        assert_eq!(identity.authenticated_at, undated, "{place}");
        Ok(())
    }

    async fn issue_links(&self) -> Result<Value, Failure> {
        let ended = self.issue_own_link("vera").await?;
        self.sessions.sign_out_user("vera").await?;

        let will = "will".to_owned();
        Ok(json!({
            "ended": ended,
            "own": self.issue_own_link("will").await?,
            "by a visitor": self.sessions.issue_link(NEW_ADDRESS, &will).await?,
        }))
    }

    async fn issue_own_link(&self, user: &str) -> Result<String, SessionError> {
        let user = user.to_owned();
        let mut browser = Browser::default();
        let sign_in = async |session: &SessionHandle| session.sign_in_as(&user).await;
        browser.act(&self.sessions, sign_in).await?;

        let session = browser.open(&self.sessions);
        session.sessions().issue_link(NEW_ADDRESS, &user).await
    }

    async fn check_links(&self, links: &Value, place: &str) -> Result<(), Failure> {
        let works = async |name: &str| {
            let session = Browser::default().open(&self.sessions);
            let link = links[name].as_str().unwrap();
            match session.check_link(NEW_ADDRESS, link).await {
                Err(SessionError::InvalidLink) => Ok(false),
                checked => checked.map(|_| true),
            }
        };

        assert!(!works("ended").await?, "{place}");
        assert!(works("own").await?, "{place}");

        self.sessions.sign_out_user("will").await?;
        assert!(!works("own").await?, "{place}");
        assert!(works("by a visitor").await?, "{place}");
        Ok(())
    }

    fn for_client(&self, address: &str) -> Sessions {
        let address: IpAddr = address.parse().unwrap();
        self.sessions.for_client(Client::new(Some(address), None))
    }

    async fn guess(
        &self,
        client: &str,
        limit: AttemptLimit,
        account: &str,
    ) -> Result<(), SessionError> {
        let session = Browser::default().open(&self.for_client(client));
        session.count_attempt(limit, account).await.map(drop)
    }

    /// Tries a code for Zoe, in a new sign-in.
    async fn guess_code(&self, client: &str) -> Result<(), SessionError> {
        let sessions = self.for_client(client);
        let mut browser = Browser::default();
        let begin = async |session: &SessionHandle| {
            let sign_in = session.sign_in_as(&"zoe".to_owned());
            sign_in.require_second_factor("/").await
        };
        browser.act(&sessions, begin).await?;

        let session = browser.open(&sessions);
        session.try_second_factor::<String>().await.map(drop)
    }

    async fn use_up_attempts(&self, clock: &ManualClock) -> Result<Value, Failure> {
        for _ in 0..10 {
            self.guess(GUESSER, AttemptLimit::PASSWORDS, "xena").await?;
        }
        self.guess(GUESSER, PINS, "xena").await?;
        for _ in 0..9 {
            self.guess_code(GUESSER).await?;
        }

        // Failures are stored in the background. A refusal waits for them.
        clock.advance(Duration::from_secs(3));
        self.waits().await
    }

    /// Returns the seconds that the guesser has to wait under each limit.
    async fn waits(&self) -> Result<Value, Failure> {
        let wait = |attempt: Result<(), SessionError>| match attempt {
            Err(SessionError::RateLimited { retry_after, .. }) => Ok(retry_after.as_secs()),
            other => Err(format!("not refused: {other:?}")),
        };

        Ok(json!({
            "at the account": wait(self.guess(GUESSER, AttemptLimit::PASSWORDS, "xena").await)?,
            "at any account": wait(self.guess(GUESSER, PINS, "yuri").await)?,
            "second factor": wait(self.guess_code(GUESSER).await)?,
        }))
    }

    async fn check_attempts(&self, waits: &Value, place: &str) -> Result<(), Failure> {
        assert_eq!(self.waits().await?, *waits, "{place}");

        // Other clients and other accounts are still free.
        self.guess(OWNER, AttemptLimit::PASSWORDS, "xena").await?;
        self.guess(GUESSER, AttemptLimit::PASSWORDS, "yuri").await?;
        self.guess(OWNER, PINS, "yuri").await?;
        Ok(self.guess_code(OWNER).await?)
    }
}
