//! A customer with the shop's app, whose network loses responses.

use std::time::Duration;

use fastrand::Rng;
use reqwest::{Client, RequestBuilder, StatusCode};
use serde::Deserialize;
use tokio::time::sleep;

use super::ledger::{Entry, Event, Ledger, Phase, Step};
use crate::TIMEOUT;

const PAUSE: Duration = Duration::from_millis(300);

#[derive(Deserialize)]
struct Tokens {
    access_token: String,
    refresh_token: String,
}

pub(super) struct Phone<'a> {
    name: &'a str,
    site: &'a str,
    ledger: &'a Ledger,
    http: Client,
}

impl<'a> Phone<'a> {
    pub(super) fn new(name: &'a str, site: &'a str, ledger: &'a Ledger) -> Self {
        let http = Client::builder()
            .no_proxy()
            .timeout(TIMEOUT)
            .tls_danger_accept_invalid_certs(true);
        Self {
            name,
            site,
            ledger,
            http: http.build().unwrap(),
        }
    }

    pub(super) async fn shop(self) {
        let mut rng = Rng::with_seed(1);
        let mut tokens = self.sign_in().await;

        while self.ledger.phase() != Phase::Closed {
            sleep(PAUSE).await;

            if rng.u8(..40) == 0 {
                self.sign_out(&tokens).await;
                tokens = self.sign_in().await;
            } else if !self.is_accepted(&tokens).await {
                // This response is lost.
                if rng.bool() {
                    self.refresh(&tokens).await;
                }
                tokens = match self.refresh(&tokens).await {
                    Some(next) => {
                        self.note(Event::Done(Step::Refresh), "");
                        next
                    }
                    None => {
                        self.note(Event::WrongfulSignOut, "cannot refresh");
                        self.sign_in().await
                    }
                };
            }
        }
    }

    async fn sign_in(&self) -> Tokens {
        let request = self.post(&format!("/api/sign-in/{}", self.name));
        serde_json::from_str(&self.send(request).await.unwrap()).unwrap()
    }

    async fn sign_out(&self, tokens: &Tokens) {
        let form = [("token", &tokens.refresh_token)];
        let request = self.post("/token/revoke").form(&form);
        self.send(request).await.unwrap();

        if self.is_accepted(tokens).await || self.refresh(tokens).await.is_some() {
            self.note(Event::UndoneSignOut, "has tokens that still work");
        }
    }

    async fn is_accepted(&self, tokens: &Tokens) -> bool {
        let request = self.http.get(format!("{}/api/me", self.site));
        let me = self.send(request.bearer_auth(&tokens.access_token)).await;
        me.inspect(|me| assert_eq!(me, self.name)).is_some()
    }

    async fn refresh(&self, tokens: &Tokens) -> Option<Tokens> {
        let form = [
            ("grant_type", "refresh_token"),
            ("refresh_token", &tokens.refresh_token),
        ];
        let body = self.send(self.post("/token").form(&form)).await?;
        Some(serde_json::from_str(&body).unwrap())
    }

    fn post(&self, path: &str) -> RequestBuilder {
        self.http.post(format!("{}{path}", self.site))
    }

    /// Sends a request until it is accepted or refused. Returns the body unless it is refused.
    async fn send(&self, request: RequestBuilder) -> Option<String> {
        loop {
            let response = request.try_clone().unwrap().send().await.unwrap();
            match response.status() {
                StatusCode::OK => return Some(response.text().await.unwrap()),
                StatusCode::BAD_REQUEST | StatusCode::UNAUTHORIZED => return None,
                status => assert!(status.is_server_error(), "{status}"),
            }
            self.note(Event::Error, "");
            sleep(PAUSE).await;
        }
    }

    fn note(&self, event: Event, story: &str) {
        self.ledger.add(Entry {
            phases: [self.ledger.phase(); 2],
            event,
            has_late_cookie: false,
            story: format!("{}'s phone {story}", self.name),
        });
    }
}
