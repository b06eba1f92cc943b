//! Mail on its way to a server, which may refuse it or hang.

use std::sync::LazyLock;
use std::time::Duration;

use lettre::message::Mailbox;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;
use tokio::time::{sleep, timeout};

use super::accounts::mail::{Mail, Mailer, by_smtp, default_sender};
use super::fixture::{LOG, logged, site};

const TOKEN: &str = "cMnm78_QJuFaPmQmAMMAGaZcpsBYZ3HHgYPdRBS3VL8JGuMZpNuViw";

fn sender() -> Mailbox {
    LazyLock::force(&LOG);
    default_sender(&site()).unwrap()
}

fn mail(to: &str) -> Mail {
    Mail {
        to: to.to_owned(),
        subject: "Sign in",
        text: format!("Open this link:\nhttps://app.test/reset/{TOKEN}?return_to=%2F"),
    }
}

async fn server() -> (TcpListener, Mailer) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("smtp://{}", listener.local_addr().unwrap());
    (listener, by_smtp(&url, sender()).unwrap())
}

/// Receives one mail, gives this verdict on it, and returns all that the client has sent.
pub async fn receive(listener: &TcpListener, verdict: &str) -> String {
    let (mut stream, _) = listener.accept().await.unwrap();
    let (reader, mut writer) = stream.split();
    let mut reader = BufReader::new(reader);
    let mut received = String::new();

    // The client follows these with EHLO, MAIL, RCPT and DATA.
    for reply in ["220 hello\r\n", "250 ok\r\n", "250 ok\r\n", "250 ok\r\n"] {
        writer.write_all(reply.as_bytes()).await.unwrap();
        reader.read_line(&mut received).await.unwrap();
    }

    writer.write_all(b"354 go on\r\n").await.unwrap();
    while !received.ends_with("\r\n.\r\n") {
        assert_ne!(reader.read_line(&mut received).await.unwrap(), 0);
    }
    writer.write_all(verdict.as_bytes()).await.unwrap();
    received
}

async fn until_logged(email: &str, text: &str) {
    let appears = async {
        while logged(email, text) == 0 {
            sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(Duration::from_mins(1), appears).await.expect(text);
}

#[tokio::test]
async fn a_mail_has_a_sender_and_the_headers_that_servers_require() {
    let (listener, mailer) = server().await;
    mailer(mail("frank@example.com"));

    let received = receive(&listener, "250 queued\r\n").await;
    for part in [
        "EHLO app.test\r\n",
        "MAIL FROM:<noreply@app.test>",
        "RCPT TO:<frank@example.com>",
        "From: app.test <noreply@app.test>",
        "Date: ",
        "https://app.test/reset/",
    ] {
        assert!(received.contains(part), "no {part:?} in {received}");
    }

    let id = received
        .lines()
        .find(|line| line.starts_with("Message-ID: <"));
    assert!(id.unwrap().ends_with("@app.test>"), "{received}");
}

#[tokio::test]
async fn the_path_of_the_url_replaces_the_name_in_the_greeting() {
    let (listener, _) = server().await;
    let url = format!("smtp://{}/relay.test", listener.local_addr().unwrap());
    by_smtp(&url, sender()).unwrap()(mail("frank@example.com"));

    let received = receive(&listener, "250 queued\r\n").await;
    assert!(received.starts_with("EHLO relay.test"), "{received}");
}

#[tokio::test]
async fn a_server_with_too_many_connections_gets_the_same_mail_again() {
    for refusal in ["421 too many\r\n", "432 4.3.2 limit exceeded\r\n"] {
        let (listener, mailer) = server().await;
        mailer(mail("judy@example.com"));

        let refused = receive(&listener, refusal).await;
        let retry = timeout(Duration::from_mins(1), receive(&listener, "250 ok\r\n"));
        assert_eq!(retry.await.expect("a retry"), refused);
    }
}

#[tokio::test]
async fn a_refusal_is_logged_without_the_link() {
    const GRACE: &str = "grace@example.com";
    let (listener, mailer) = server().await;
    mailer(mail(GRACE));
    receive(&listener, &format!("554 /reset/{TOKEN} is listed\r\n")).await;

    until_logged(GRACE, "is listed").await;
    assert_eq!(logged(GRACE, TOKEN), 0);
}

#[tokio::test(start_paused = true)]
async fn a_server_that_hangs_gets_three_connections_and_a_bounded_queue() {
    const HEIDI: &str = "heidi@example.com";
    let (_never_answers, mailer) = server().await;
    for _ in 0..1002 {
        mailer(mail(HEIDI));
    }

    sleep(Duration::from_secs(31)).await;
    assert_eq!(logged(HEIDI, "the queue is full"), 2);
    assert_eq!(logged(HEIDI, "timed out"), 3);
}

#[cfg(unix)]
#[tokio::test]
async fn a_sendmail_that_is_missing_is_logged() {
    const IVAN: &str = "ivan@example.com";
    super::accounts::mail::by_sendmail("/no/such/sendmail", sender())(mail(IVAN));
    until_logged(IVAN, "No such file").await;
    assert_eq!(logged(IVAN, "/no/such/sendmail"), 1);
}

#[test]
fn a_password_needs_tls_except_on_loopback() {
    for (url, is_accepted) in [
        ("smtps://me:secret@mail.test", true),
        ("smtp://me:secret@mail.test?tls=required", true),
        ("smtp://me:secret@localhost:2525", true),
        ("smtp://mail.test", true),
        ("smtp://me:secret@mail.test", false),
        ("smtp://me:secret@mail.test:587?tls=opportunistic", false),
        ("smtp://localhost:secret@localhost.mail.test", false),
        ("smtps://me:secret#@mail.test", false),
        ("me:secret@mail.test", false),
    ] {
        let error = by_smtp(url, sender()).err();
        assert_eq!(error.is_none(), is_accepted, "{url}");
        assert!(!format!("{error:?}").contains("secret"), "{url}");
    }
}

#[test]
fn a_mistake_in_the_url_gets_the_advice_that_mends_it() {
    for (url, advice) in [
        (
            "smtp://me:secret@mail.test:587",
            "smtp:// with ?tls=required",
        ),
        ("smtp://me:secret@mail.test:465", "use smtps://"),
        ("smtps://me:a/secret@mail.test", "%2F"),
        // This is a valid URL, with the host `me` and the port 25.
        ("smtps://me:25/secret@mail.test", "%2F"),
        ("smtps://me:a?secret@mail.test", "%3F"),
        ("mail.test:587", "must start with"),
    ] {
        let error = by_smtp(url, sender()).err().expect(url).to_string();
        assert!(
            error.contains(advice) && !error.contains("secret"),
            "{error}"
        );
    }

    assert!(by_smtp("smtps://me:a%2Fsecret@starttls.test:587", sender()).is_ok());
    assert_eq!(logged("starttls.test", "?tls=required"), 1);
}
