//! Email addresses, and two ways to send mail.

use std::io::{self, Write};
use std::process::{Command, Stdio};

use serde::{Deserialize, Deserializer};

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
    Box::new(|mail| println!("To {}: {}: {}", mail.to, mail.subject, mail.text))
}

/// Hands mail to a program such as `/usr/sbin/sendmail`, which adds the sender.
pub fn by_sendmail(program: String) -> Mailer {
    Box::new(move |mail| {
        let program = program.clone();
        tokio::task::spawn_blocking(move || {
            if let Err(error) = pipe(&program, &mail) {
                tracing::error!(%error, program, "a mail was not sent");
            }
        });
    })
}

fn pipe(program: &str, mail: &Mail) -> io::Result<()> {
    let Mail { to, subject, text } = mail;
    let mut child = Command::new(program)
        .args(["-i", "--", to])
        .stdin(Stdio::piped())
        .spawn()?;

    let written = child.stdin.take().map_or(Ok(()), |mut input| {
        writeln!(input, "To: {to}\nSubject: {subject}\n\n{text}")
    });

    let status = child.wait()?;
    if !status.success() {
        return Err(io::Error::other(status.to_string()));
    }
    written
}
