//! Runs the handlers of the tutorial.

// Not a module, because the handlers are private.
include!("main.rs");

#[tokio::test]
async fn a_password_needs_eight_characters_and_a_space_after_the_address_does_not_matter() {
    let (_folder, file, store) = crate::database().await;
    let db = Db(SqlitePool::connect(&format!("sqlite:{file}"))
        .await
        .unwrap());
    sqlx::query(TABLE).execute(&db.0).await.unwrap();

    let app = crate::with_users(store, db.clone(), |sessions| {
        Router::new()
            .route("/sign-up", post(sign_up))
            .route("/sign-in", post(sign_in))
            .layer(SessionLayer::for_site(sessions, &crate::site()))
            .with_state(db)
    });

    for (path, email, password, status) in [
        ("/sign-up", "alice@example.com", "密码字", 200),
        ("/sign-up", "alice@example.com ", "wonderland", 303),
        ("/sign-in", "alice@example.com", "wonderland ", 200),
        ("/sign-in", " Alice@example.com", "wonderland", 303),
    ] {
        let form = [("email", email), ("password", password)];
        let reply = app.client().post(path, &form).await;
        assert_eq!(reply.status(), status, "{path} {form:?}");
    }
}
