use session_actix::testing::TestApp;

use super::*;

#[actix_web::test]
async fn a_user_signs_in_and_out() {
    let db = Db::new();
    let sessions = Sessions::builder(MemoryStore::new()).users(db.clone());
    let site = Site::new("https://app.test").unwrap();
    let app = TestApp::with_sessions(sessions.build(), |sessions| {
        App::new()
            .app_data(Data::new(db))
            .configure(routes)
            .wrap(SessionMiddleware::for_site(sessions, &site))
    });

    let browser = app.client();
    let form = [("password", "wonderland")];
    assert_eq!(browser.post("/sign-in", &form).await.location(), "/");
    assert!(browser.visit("/").await.text().contains("user 1"));

    browser.post("/sign-out", &()).await;
    assert_eq!(browser.get("/").await.status(), 401);
    assert_eq!(app.signed_in(1).await.get("/").await.status(), 200);
}
