//! `Users::load` finds its tenant in a task-local.

use std::time::Duration;

use serde_json::Value;
use session_core::{BoxError, Subject, Users};
use tokio::time::{sleep, timeout};

use super::{App, FRAMEWORKS, RESET, Reply, SESSION, TENANT, User};

/// A table with row-level security: a query sees only the users of the task's tenant.
async fn find(id: &Subject) -> Result<Option<User>, BoxError> {
    sleep(Duration::from_millis(5)).await;

    let is_visible = TENANT.try_with(|tenant| id.as_str().starts_with(&format!("{tenant}/")));
    Ok((is_visible == Ok(true)).then(|| User(id.as_str().to_owned())))
}

struct CarriesTenant;

users!(
    CarriesTenant,
    fn load(&self, id: &Subject) -> impl Future<Output = Result<Option<User>, BoxError>> + Send {
        let tenant = TENANT.try_with(Clone::clone);
        // Without a tenant, this fails. `None` would sign the user out.
        async move { TENANT.scope(tenant?, find(id)).await }
    }
);

struct LosesTenant;

users!(
    LosesTenant,
    async fn load(&self, id: &Subject) -> Result<Option<User>, BoxError> {
        find(id).await
    }
);

struct ReadsEntry;

users!(
    ReadsEntry,
    fn load(&self, id: &Subject) -> impl Future<Output = Result<Option<User>, BoxError>> + Send {
        let session = SESSION.try_with(Clone::clone);
        async move {
            let _tenant: Option<String> = session?.get("tenant").await?;
            Ok(Some(User(id.as_str().to_owned())))
        }
    }
);

/// Without a tenant it sees all users, as for a background job.
struct FiltersIfItCan;

users!(
    FiltersIfItCan,
    async fn load(&self, id: &Subject) -> Result<Option<User>, BoxError> {
        match TENANT.try_get() {
            Ok(_) => find(id).await,
            Err(_) => Ok(Some(User(id.as_str().to_owned()))),
        }
    }
);

/// Returns the form that refreshes the tokens of a response.
fn refresh_form(grant: &Reply) -> String {
    let tokens: Value = serde_json::from_str(&grant.body).unwrap();
    let token = tokens["refresh_token"].as_str().unwrap();
    format!("grant_type=refresh_token&refresh_token={token}")
}

#[tokio::test(start_paused = true)]
async fn a_plain_fn_carries_the_tenant_into_every_load() {
    for framework in FRAMEWORKS {
        let mut app = App::start(framework, CarriesTenant, None).await;
        assert_eq!(app.sign_in().await.status, 200);
        for path in ["/spawned", "/link"] {
            assert_eq!(app.post("acme", path, "").await.body, "acme/alice");
        }

        app.post("acme", "/socket", "").await;
        for _minute in 0..3 {
            assert_eq!(app.seen.recv().await.unwrap().unwrap(), "acme/alice");
        }

        let mut grant = app.post("acme", "/grant", "").await;
        for (tenant, status) in [("acme", 200), ("beta", 400)] {
            grant = app.post(tenant, "/refresh", &refresh_form(&grant)).await;
            assert_eq!(grant.status, status, "{framework:?} {tenant}");
        }

        // Her cookie opens no other tenant.
        assert_eq!(app.post("beta", "/spawned", "").await.body, "");
    }
}

#[tokio::test(start_paused = true)]
async fn an_async_fn_that_needs_the_tenant_fails_at_the_first_sign_in() {
    for framework in FRAMEWORKS {
        let mut app = App::start(framework, LosesTenant, None).await;

        assert_eq!(app.sign_in().await.status, 401);
        assert_eq!(
            app.sessions.devices_of("acme/alice").await.unwrap().len(),
            0
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_load_that_reads_an_entry_fails_at_once_with_the_cause() {
    for framework in FRAMEWORKS {
        let app = App::start(framework, ReadsEntry, None).await;

        let reply = timeout(Duration::from_millis(1), app.post("acme", "/error", "")).await;
        let cause = reply.unwrap().body;
        assert!(cause.contains("`Users::load` used a session"), "{cause}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_async_fn_refuses_the_links_and_refresh_tokens_of_another_tenant() {
    for framework in FRAMEWORKS {
        let app = App::start(framework, FiltersIfItCan, None).await;
        let alice = User("acme/alice".to_owned());

        for (tenant, is_served) in [("acme", true), ("beta", false)] {
            let token = app.sessions.issue_link(RESET, &alice).await.unwrap();
            let link = app.post(tenant, &format!("/{token}"), "").await;
            assert_eq!(link.status == 200, is_served, "{framework:?} {tenant}");

            // The second route is outside the session layer.
            for path in ["/refresh", "/bare/refresh"] {
                let grant = app.post("acme", "/grant", "").await;
                let refresh = app.post(tenant, path, &refresh_form(&grant)).await;
                assert_eq!(
                    refresh.status == 200,
                    is_served,
                    "{framework:?} {tenant} {path}"
                );
            }
        }
    }
}
