//! Programs written against earlier releases. Each folder of `tests/` is what a release showed;
//! here stand the defaults that programs rely on without naming them, with the values of b105123.

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use axum::{Router, routing::get};
    use session_core::store::{Bounds, SessionStore as _};
    use session_core::{CorruptPolicy, ReusePolicy, Timeouts};
    use session_http::{CookieLifetime, Problem, SameSite, SessionCookie};
    use session_token::{Secret, Tokens};
    use session_tower::testing::{TestApp, TestClient};
    use session_tower::{
        LimitPolicy, ManualClock, Session, SessionLayer, SessionRejection, SignInLimit, SignedIn,
    };
    use store_memory::MemoryStore;

    const MINUTE: Duration = Duration::from_secs(60);
    const HOUR: Duration = Duration::from_secs(60 * 60);
    const DAY: Duration = Duration::from_secs(24 * 60 * 60);

    async fn cart(session: Session) -> Result<String, SessionRejection> {
        let visits = session.get::<u32>("visits").await?.unwrap_or(0) + 1;
        session.insert("visits", &visits).await?;
        Ok(visits.to_string())
    }

    async fn fill(session: Session) -> Result<(), SessionRejection> {
        Ok(session.insert("large", &"x".repeat(64 << 10)).await?)
    }

    fn app() -> (TestApp, ManualClock) {
        let clock = ManualClock::default();
        let store = MemoryStore::builder().clock(clock.clone()).build();
        let app = TestApp::new(store, |sessions| {
            Router::new()
                .route("/", get(cart))
                .route("/fill", get(fill))
                .route(
                    "/me",
                    get(async |user: SignedIn| user.subject().to_string()),
                )
                .layer(SessionLayer::new(sessions))
        });
        (app, clock)
    }

    async fn status(client: &TestClient) -> u16 {
        client.get("/me").await.status().as_u16()
    }

    #[tokio::test]
    async fn a_user_is_signed_in_for_half_an_hour_without_use_and_twelve_hours_in_all() {
        let (app, clock) = app();
        let alice = app.signed_in("alice").await;
        clock.advance(MINUTE * 29);
        assert_eq!(status(&alice).await, 200);
        clock.advance(MINUTE * 31);
        assert_eq!(status(&alice).await, 401);

        let alice = app.signed_in("alice").await;
        for _ in 0..35 {
            clock.advance(MINUTE * 20);
            assert_eq!(status(&alice).await, 200);
        }
        clock.advance(MINUTE * 21);
        assert_eq!(status(&alice).await, 401);

        let timeouts = Timeouts::default();
        assert_eq!(timeouts.absolute(), HOUR * 12);
        assert_eq!(timeouts.idle(), Some(MINUTE * 30));
        assert_eq!(timeouts.renewal(), Some(MINUTE * 15));
        assert_eq!(Timeouts::MAX_ABSOLUTE, DAY * 400);
    }

    #[tokio::test]
    async fn a_visitor_is_remembered_for_two_weeks_and_may_keep_64_kib() {
        let (app, clock) = app();
        let visitor = app.client();
        for (days, visits) in [(0, "1"), (13, "2"), (13, "3"), (15, "1")] {
            clock.advance(DAY * days);
            assert_eq!(visitor.get("/").await.text(), visits, "after {days} days");
        }
        assert_eq!(visitor.get("/fill").await.status(), 413);
        let alice = app.signed_in("alice").await;
        assert_eq!(alice.get("/fill").await.status(), 200);
    }

    #[tokio::test]
    async fn the_cookie_has_the_name_and_the_attributes_that_proxies_and_scripts_know() {
        let (app, _) = app();
        let reply = app.client().get("/").await;
        let cookie = reply.headers()["set-cookie"].to_str().unwrap();
        let (pair, attributes) = cookie.split_once("; ").unwrap();
        assert_eq!(
            attributes,
            "Path=/; Secure; HttpOnly; SameSite=Lax; Max-Age=34560000"
        );
        let (name, token) = pair.split_once('=').unwrap();
        assert_eq!((name, token.len()), ("__Host-id", 54));

        let plain = SessionCookie::for_plain_http();
        assert_eq!(plain.name(), "id");
        assert_eq!(plain.attributes(), "Path=/; HttpOnly; SameSite=Lax");
        assert_eq!(SameSite::default(), SameSite::Lax);
        assert_eq!(CookieLifetime::default(), CookieLifetime::AsAsked);
    }

    #[test]
    fn limits_and_policies_are_as_documented() {
        let limit = SignInLimit::default();
        assert_eq!(limit.max.get(), 100);
        assert_eq!(limit.policy, LimitPolicy::EndOldest);
        assert_eq!(ReusePolicy::default(), ReusePolicy::Ignore);
        assert_eq!(CorruptPolicy::default(), CorruptPolicy::StartAnew);

        let store = MemoryStore::new();
        let bounds = Bounds {
            value_bytes: 1_048_576,
            session_bytes: 4_194_304,
            entries: 1024,
        };
        assert_eq!(store.facts().bounds, bounds);
        assert_eq!(store.facts().ticket_life, MINUTE * 10);
    }

    #[tokio::test]
    async fn an_access_token_lives_for_ten_minutes_less_a_fifth_at_most() {
        let (app, _) = app();
        let sessions = app.sessions();
        let secret =
            Secret::parse("0f1e2d3c4b5a69788796a5b4c3d2e1f00112233445566778899aabbccddeeff0")
                .unwrap();
        let tokens = Tokens::builder(sessions.clone(), "https://api.example.com", secret);
        let tokens = tokens.build().unwrap();
        let phone = sessions.open(session_core::adapter::Presented::nothing());
        let ticket = sessions.begin_sign_in("alice").await.unwrap();
        phone
            .sign_in(session_core::SignIn::new(ticket))
            .await
            .unwrap();
        let issued = tokens.issue(&phone).await.unwrap();
        assert!((480..=600).contains(&issued.expires_in), "{issued:?}");
        let token = tokens.verify(&issued.access_token).unwrap();
        assert_eq!(token.subject(), "alice");
    }

    #[test]
    fn clients_can_tell_refusals_by_type_and_status() {
        for (problem, kind, status) in [
            (Problem::NOT_SIGNED_IN, "not-signed-in", 401),
            (Problem::TOKEN_MISSING, "not-signed-in", 401),
            (Problem::TOKEN_INVALID, "not-signed-in", 401),
            (Problem::SIGN_IN_AGAIN, "sign-in-again", 401),
            (Problem::REVOKED, "revoked", 401),
            (Problem::CROSS_ORIGIN, "cross-origin", 403),
            (Problem::ENDED, "ended", 409),
            (Problem::SUPERSEDED, "superseded", 409),
            (Problem::CONFLICT, "conflict", 409),
            (Problem::LIMIT_REACHED, "limit-reached", 409),
            (Problem::TOO_LARGE, "too-large", 413),
            (Problem::NAME, "name", 400),
            (Problem::UNAVAILABLE, "unavailable", 503),
            (Problem::FULL, "full", 503),
            (Problem::INTERNAL, "internal", 500),
        ] {
            let response = problem.response();
            assert_eq!(response.status(), status, "{kind}");
            assert_eq!(
                response.headers()["content-type"],
                "application/problem+json"
            );
            let document: serde_json::Value = serde_json::from_str(response.body()).unwrap();
            assert_eq!(document["type"], format!("urn:problem-type:session:{kind}"));
            assert_eq!(document["status"], status);
        }
    }
}
