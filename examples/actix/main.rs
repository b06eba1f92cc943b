use actix_cors::Cors;
use actix_web::web::{self, Data, Form, Html, Redirect};
use actix_web::{App, Either, HttpServer, http::StatusCode};
use session_actix::{
    AttemptLimit, BoxError, Current, Error, SameOrigin, Session, SessionMiddleware, Sessions,
    SignInQuery, Site, Subject, Users, require_sign_in,
};
use store_memory::MemoryStore;

const FRONTEND: &str = "https://app.example.com";
const FORM: &str = "<form method=post><input name=password type=password><button>Sign in</button>";

#[actix_web::main]
async fn main() -> Result<(), BoxError> {
    tracing_subscriber::fmt().init(); // the log explains errors and refusals
    let db = Db::new();
    // Outside the closure, so that all workers share one store.
    let sessions = Sessions::builder(MemoryStore::new()).users(db.clone());
    let sessions = SessionMiddleware::for_site(sessions.build(), &Site::from_env()?)
        .with_same_origin(SameOrigin::for_browsers().with_origins([FRONTEND])?)
        .with_error_page(|page| format!("<h1>{}</h1><p>{}", page.title(), page.text()));
    let server = HttpServer::new(move || {
        let cors = Cors::default()
            .allowed_origin(FRONTEND)
            .allow_any_method()
            .allow_any_header()
            .supports_credentials();
        App::new()
            .app_data(Data::new(db.clone()))
            .configure(routes)
            .wrap(sessions.clone())
            .wrap(cors)
    });
    Ok(server.bind("127.0.0.1:3000")?.run().await?)
}

fn routes(app: &mut web::ServiceConfig) {
    let protected = web::scope("")
        .wrap(require_sign_in("/sign-in"))
        .route("/", web::get().to(home));
    app.route("/sign-in", web::get().to(async || Html::new(FORM)))
        .route("/sign-in", web::post().to(sign_in))
        .route("/sign-out", web::post().to(sign_out))
        .service(protected);
}

async fn home(Current(user): Current<User>) -> Html {
    let button = "<form method=post action=/sign-out><button>Sign out</button></form>";
    Html::new(format!("<p>Hello, user {}!</p>{button}", user.id))
}

#[derive(serde::Deserialize)]
struct Login {
    password: String,
}

async fn sign_in(
    session: Session,
    query: SignInQuery,
    db: Data<Db>,
    Form(login): Form<Login>,
) -> Result<Either<(Html, StatusCode), Redirect>, Error> {
    let user = &db.0;
    let attempt = session
        .count_attempt(AttemptLimit::PASSWORDS, user.id)
        .await?;

    let hash = user.password_hash.clone();
    let verify = move || password_auth::verify_password(login.password, &hash).is_ok();
    if !web::block(verify).await? {
        let form_again = Html::new(format!("<p>Wrong password.</p>{FORM}"));
        return Ok(Either::Left((form_again, StatusCode::UNPROCESSABLE_ENTITY)));
    }

    attempt.succeeded().await;
    session.sign_in_as(user).await?;
    let redirect = Redirect::to(query.return_to.clone()).see_other();
    Ok(Either::Right(redirect))
}

async fn sign_out(session: Session) -> Result<Redirect, Error> {
    session.sign_out().await?;
    Ok(Redirect::to("/sign-in").see_other())
}

#[derive(Clone)]
struct User {
    id: i64,
    password_hash: String,
}

/// A stand-in for your database, with one user.
#[derive(Clone)]
struct Db(User);

impl Db {
    fn new() -> Self {
        Self(User {
            id: 1,
            password_hash: password_auth::generate_hash("wonderland"),
        })
    }
}

impl Users for Db {
    type User = User;

    async fn load(&self, id: &Subject) -> Result<Option<User>, BoxError> {
        Ok((id.parse::<i64>()? == self.0.id).then(|| self.0.clone()))
    }

    fn id(user: &User) -> String {
        user.id.to_string()
    }

    fn stamp(user: &User) -> impl AsRef<[u8]> {
        &user.password_hash
    }
}
