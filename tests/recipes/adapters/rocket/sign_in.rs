// A sign-in on Rocket. Put it in one module with `fairing.rs`, and your own `Db` and `User`.

use rocket::http::uri::Reference;
use rocket::response::Redirect;
use rocket::{Build, FromForm, Responder, Rocket, State, form::Form, get, post, routes};
use session_http::{Site, return_path};

#[derive(FromForm)]
struct Login {
    name: String,
    password: String,
    #[field(default = "/")]
    return_to: String,
}

#[derive(Responder)]
enum SignIn {
    Done(Box<Redirect>),
    #[response(status = 422)]
    Refused(&'static str),
}

#[post("/sign-in", data = "<login>")]
async fn sign_in(session: Session, db: &State<Db>, login: Form<Login>) -> Result<SignIn, Reply> {
    let Some(user) = db.verify(&login.name, &login.password).await? else {
        return Ok(SignIn::Refused("Wrong name or password"));
    };
    session.0.sign_in_as(&user).await?;

    // `Redirect` responds with 500 to an address that Rocket cannot parse.
    let page = Reference::parse_owned(return_path(&login.return_to).to_owned());
    let redirect = page.map_or(Redirect::to("/"), Redirect::to);
    Ok(SignIn::Done(redirect.into()))
}

#[post("/sign-out")]
async fn sign_out(session: Session) -> Result<Redirect, Reply> {
    session.0.sign_out().await?;
    Ok(Redirect::to("/"))
}

#[get("/me")]
async fn me(session: Session) -> Result<String, Reply> {
    let user: Option<User> = session.0.user().await?;
    Ok(user.ok_or(Problem::NOT_SIGNED_IN)?.name)
}

fn app(sessions: Sessions, site: &Site, db: Db) -> Rocket<Build> {
    let transport = Box::leak(Box::new(Transport::for_site(site)));
    rocket::build()
        .attach(SessionFairing(sessions, transport))
        .mount("/", keep_alive(routes![sign_in, sign_out, me]))
        .manage(db)
}
