//! A pupil uses up a teacher's attempts from the school's address. She still gets in.

use actix_web::{App, HttpServer, web};
use axum::response::Html;
use axum::routing::get;
use axum::{Form, Router};
use session_tower::{
    AttemptLimit, BoxError, SessionError, SessionHandle, SessionLayer, Sessions, Site, Subject,
    Users,
};
use store_memory::MemoryStore;

use crate::any_tab::AnyTab;
use crate::chromium::Chromium;
use crate::firefox::Firefox;
use crate::server::serve;

const TEACHER: &str = "teacher";
const PASSWORD: &str = "chalk";

const FORMS: &str = "<form method=post><input name=password>\
    <button id=sign-in name=action value=sign-in>Sign in</button>\
    <button id=confirm name=action value=confirm>Confirm</button>\
    <button id=by-mail name=action value=by-mail>Sign in as if by mail</button>\
    <button id=sign-out name=action value=sign-out>Sign out</button></form>";

struct Staff;

impl Users for Staff {
    type User = String;

    async fn load(&self, id: &Subject) -> Result<Option<String>, BoxError> {
        Ok(Some(id.to_string()))
    }

    fn id(user: &String) -> String {
        user.clone()
    }

    fn stamp(user: &String) -> impl AsRef<[u8]> {
        user
    }
}

#[derive(serde::Deserialize)]
struct Fields {
    action: String,
    password: String,
}

async fn handle(session: &SessionHandle, form: &Fields) -> Result<&'static str, SessionError> {
    let teacher = TEACHER.to_owned();
    match form.action.as_str() {
        "sign-out" => session.sign_out().await?,
        "by-mail" => session.sign_in_as(&teacher).await?,
        "confirm" => {
            let user: String = session.user_to_confirm().await?;
            if !is_right(session, &form.password).await? {
                return Ok("Wrong password.");
            }
            session.confirm(&user, "pwd").await?;
        }
        _ => {
            if !is_right(session, &form.password).await? {
                return Ok("Wrong password.");
            }
            session.sign_in_as(&teacher).await?;
        }
    }
    Ok("Done.")
}

async fn is_right(session: &SessionHandle, password: &str) -> Result<bool, SessionError> {
    let limit = AttemptLimit::PASSWORDS;
    let attempt = session.count_attempt(limit, TEACHER).await?;
    if password == PASSWORD {
        attempt.succeeded().await;
    }
    Ok(password == PASSWORD)
}

fn sessions() -> Sessions {
    Sessions::builder(MemoryStore::new()).users(Staff).build()
}

async fn on_axum(site: &Site) -> u16 {
    use session_tower::{Error, Session};

    async fn submit(session: Session, form: Form<Fields>) -> Result<Html<&'static str>, Error> {
        Ok(Html(handle(&session, &form).await?))
    }

    let app = Router::new().route("/", get(Html(FORMS)).post(submit));
    serve(app.layer(SessionLayer::for_site(sessions(), site))).await
}

fn on_actix(site: &Site) -> u16 {
    use session_actix::{Error, Session, SessionMiddleware};

    async fn submit(session: Session, form: web::Form<Fields>) -> Result<web::Html, Error> {
        Ok(web::Html::new(handle(&session, &form).await?))
    }

    let middleware = SessionMiddleware::for_site(sessions(), site);
    let app = move || {
        App::new()
            .wrap(middleware.clone())
            .route("/", web::get().to(async || web::Html::new(FORMS)))
            .route("/", web::post().to(submit))
    };
    let server = HttpServer::new(app).workers(1).disable_signals();
    let server = server.bind("127.0.0.1:0").unwrap();

    let port = server.addrs()[0].port();
    tokio::spawn(server.run());
    port
}

/// Returns the number of guesses that the pupil gets.
async fn pupil_guesses(url: &str) -> usize {
    let pupil = reqwest::Client::new();
    for guesses in 0.. {
        let request = pupil
            .post(url)
            .header("sec-fetch-site", "same-origin")
            .header("content-type", "application/x-www-form-urlencoded")
            .body("action=sign-in&password=guess");

        match request.send().await.unwrap().status().as_u16() {
            200 => {}
            429 => return guesses,
            status => panic!("{status}"),
        }
    }
    unreachable!()
}

async fn press(tab: &impl AnyTab, url: &str, button: &str) {
    tab.open(url).await;
    tab.fill("input", PASSWORD).await;
    tab.click(button).await;
}

async fn teacher_gets_in(tab: &impl AnyTab) {
    let site = crate::site();
    for port in [on_axum(&site).await, on_actix(&site)] {
        let url = format!("http://127.0.0.1:{port}/");
        assert_eq!(pupil_guesses(&url).await, 10);

        // This browser has never given her password.
        press(tab, &url, "#sign-in").await;
        tab.says("Please wait").await;

        // The confirmation makes it known, and it stays so after each sign-out.
        let twice = ["#sign-in", "#sign-out"].repeat(2);
        for button in [vec!["#by-mail", "#confirm", "#sign-out"], twice].concat() {
            press(tab, &url, button).await;
            tab.says("Done.").await;
        }

        tab.shows("document.cookie === ''").await;
        assert_eq!(pupil_guesses(&url).await, 0);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn chromium_is_not_locked_out_once_it_is_known() {
    let chromium = Chromium::start().await;
    teacher_gets_in(&chromium.tab().await).await;
    chromium.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn firefox_is_not_locked_out_once_it_is_known() {
    let firefox = Firefox::start().await;
    teacher_gets_in(&firefox.tab().await).await;
}
