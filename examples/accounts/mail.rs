//! Email addresses, and the delivery of mail with `lettre`.

use std::sync::{Arc, LazyLock};
use std::time::Duration;

use lettre::message::{Mailbox, SinglePart};
use lettre::transport::smtp::{self, extension::ClientId};
use lettre::{AsyncSendmailTransport, AsyncSmtpTransport, AsyncTransport, Message, Tokio1Executor};
use serde::{Deserialize, Deserializer};
use session_tower::{BoxError, Site};
use tokio::sync::{Semaphore, watch};
use tokio::time::{sleep, timeout};
use url::{Host, Url};

const TIMEOUT: Duration = Duration::from_secs(30);
const RETRY_AFTER_SECONDS: [u64; 3] = [1, 5, 25];
/// Microsoft 365 allows no more.
const MAX_CONNECTIONS: usize = 3;
const MAX_QUEUED: usize = 1000;
const FLUSH_TIMEOUT: Duration = Duration::from_secs(10);

/// Each task that writes or sends a mail holds a receiver.
static PENDING: LazyLock<watch::Sender<()>> = LazyLock::new(watch::Sender::default);

/// A form with only an address.
#[derive(Deserialize)]
pub struct Address {
    #[serde(deserialize_with = "normalized")]
    pub email: String,
}

/// Reads an address in lower case, and without the space that a phone's keyboard adds.
pub fn normalized<'de, D: Deserializer<'de>>(field: D) -> Result<String, D::Error> {
    Ok(String::deserialize(field)?.trim().to_ascii_lowercase())
}

/// Accepts one plain address: nothing that could add a recipient or a header to a mail.
pub fn is_address(email: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b".-_+'=&".contains(&byte);
    let is_part = |part: &str| !part.is_empty() && part.bytes().all(is_allowed);

    let (name, domain) = email.split_once('@').unwrap_or_default();
    email.len() <= 254 && is_part(name) && is_part(domain)
}

/// Also refuses typos that browsers accept, such as `anna@postcom` and `anna.@post.com`.
pub fn is_deliverable(email: &str) -> bool {
    let address = email.parse::<lettre::Address>();
    is_address(email) && address.is_ok_and(|address| address.domain().contains('.'))
}

#[derive(Debug)]
pub struct Mail {
    pub to: String,
    pub subject: &'static str,
    pub text: String,
}

/// Takes a mail for delivery. It must not block.
pub type Mailer = Box<dyn Fn(Mail) + Send + Sync>;

/// For development only: whoever reads a link can use it.
pub fn to_console() -> Mailer {
    Box::new(|mail| println!("To {}: {}\n{}\n", mail.to, mail.subject, mail.text))
}

/// Sends mail through a server, such as `smtps://user:password@smtp.example.com`.
pub fn by_smtp(url: &str, from: Mailbox) -> Result<Mailer, BoxError> {
    let server = parse_smtp_url(url)?;
    let mut builder = AsyncSmtpTransport::<Tokio1Executor>::from_url(url)?;

    // Unless the URL's path has a name, lettre greets as localhost, which some relays refuse.
    if matches!(server.path(), "" | "/")
        && let Ok(Host::Domain(domain)) = Host::parse(from.email.domain())
    {
        builder = builder.hello_name(ClientId::Domain(domain));
    }

    let host = server.host_str().unwrap_or_default();
    Ok(queued(builder.build::<Tokio1Executor>(), host, from))
}

fn parse_smtp_url(url: &str) -> Result<Url, BoxError> {
    let (_, rest) = url
        .split_once("://")
        .ok_or("the URL must start with smtps:// or smtp://")?;
    let (credentials, _) = rest.rsplit_once('@').unwrap_or_default();
    if credentials.contains(['/', '?', '#']) {
        return Err("in the user name and password, encode / as %2F, ? as %3F and # as %23".into());
    }

    let server = Url::parse(url)?;
    let advice = match server.port() {
        Some(465 | 2465) => "use smtps://",
        _ => "use smtp:// with ?tls=required",
    };
    if let ("smtps", Some(25 | 587)) | ("smtp", Some(465)) = (server.scheme(), server.port()) {
        tracing::warn!(
            host = server.host_str(),
            "mail will probably fail on this port: {advice}"
        );
    }

    let requires_tls = server.scheme() == "smtps" || server.query() == Some("tls=required");
    let is_loopback = matches!(server.host_str(), Some("localhost" | "127.0.0.1"));
    if server.password().is_some() && !requires_tls && !is_loopback {
        return Err(format!("a password requires TLS: {advice}").into());
    }
    Ok(server)
}

/// Hands mail to a program such as `/usr/sbin/sendmail`.
pub fn by_sendmail(program: &str, from: Mailbox) -> Mailer {
    let transport = AsyncSendmailTransport::<Tokio1Executor>::new_with_command(program);
    queued(transport, program, from)
}

/// For `https://example.com`, this is `example.com <noreply@example.com>`.
pub fn default_sender(site: &Site) -> Result<Mailbox, BoxError> {
    let url = Url::parse(&site.url("/"))?;
    let host = url.host_str().unwrap_or_default();
    let domain = host.trim_start_matches("www.");

    let address = lettre::Address::new("noreply", domain)?;
    Ok(Mailbox::new(Some(domain.to_owned()), address))
}

/// Starts a task for which [`flush`] waits.
pub fn spawn(task: impl Future<Output = ()> + Send + 'static) {
    let pending = PENDING.subscribe();
    tokio::spawn(async move {
        task.await;
        drop(pending);
    });
}

/// Gives unsent mail ten seconds. Call it last in `main`, whose return cancels all tasks.
pub async fn flush() {
    if timeout(FLUSH_TIMEOUT, PENDING.closed()).await.is_err() {
        let count = PENDING.receiver_count();
        tracing::error!(count, "mail was not sent before the shutdown");
    }
}

fn queued<T>(transport: T, via: &str, from: Mailbox) -> Mailer
where
    T: AsyncTransport<Error: Into<BoxError>> + Send + Sync + 'static,
{
    let outbox = Arc::new(Outbox {
        transport,
        via: via.to_owned(),
        from,
        queue: Semaphore::new(MAX_QUEUED),
        connections: Semaphore::new(MAX_CONNECTIONS),
    });

    Box::new(move |mail| {
        let outbox = Arc::clone(&outbox);
        spawn(async move {
            if let Err(error) = outbox.send(&mail).await {
                // A spam filter may quote the link, or a part of it, so hide its token.
                let long = mail.text.split(['/', '?', '\n']).filter(|s| s.len() > 40);
                let cause = long.fold(error.to_string(), |cause, part| cause.replace(part, "…"));
                tracing::error!(
                    to = mail.to,
                    mail.subject,
                    outbox.via,
                    cause,
                    "a mail was not sent"
                );
            }
        });
    })
}

/// Its limits keep a mail server that hangs from using up the site's memory and sockets.
struct Outbox<T> {
    transport: T,
    /// The server or the program, for the log.
    via: String,
    from: Mailbox,
    queue: Semaphore,
    connections: Semaphore,
}

impl<T: AsyncTransport<Error: Into<BoxError>> + Sync> Outbox<T> {
    async fn send(&self, mail: &Mail) -> Result<(), BoxError> {
        let _queued = self.queue.try_acquire().or(Err("the queue is full"))?;
        let _connection = self.connections.acquire().await?;

        // lettre's own id ends in `@localhost`, which spam filters count against a mail.
        let domain = self.from.email.domain();
        let id = format!("<{:032x}@{domain}>", rand::random::<u128>());
        let message = Message::builder()
            .from(self.from.clone())
            .to(mail.to.parse()?)
            .subject(mail.subject)
            .message_id(Some(id))
            .singlepart(SinglePart::plain(mail.text.clone()))?;

        // Keep the permit meanwhile, or the whole queue would run into the same refusal.
        for seconds in RETRY_AFTER_SECONDS {
            match self.deliver(message.clone()).await {
                Err(error) if is_busy(&error) => sleep(Duration::from_secs(seconds)).await,
                result => return result,
            }
        }
        self.deliver(message).await
    }

    async fn deliver(&self, message: Message) -> Result<(), BoxError> {
        let sent = timeout(TIMEOUT, self.transport.send(message)).await;
        sent.or(Err("timed out"))?.map(drop).map_err(Into::into)
    }
}

/// Recognises "too many connections": your other servers count towards that limit, too.
fn is_busy(error: &BoxError) -> bool {
    let status = error.downcast_ref().and_then(smtp::Error::status);
    matches!(status.map(u16::from), Some(421 | 432))
}
