// A sign-in on Poem. Put it in one module with `middleware.rs`, and your own `Db` and `User`.

use poem::web::{Form, Redirect};
use poem::{EndpointExt, Route, get, handler, post};
use session_http::{Site, return_path};

#[derive(serde::Deserialize)]
struct Login {
    name: String,
    password: String,
    #[serde(default)]
    return_to: String,
}

#[handler]
async fn sign_in(
    Session(session): Session,
    db: Data<&Db>,
    login: Form<Login>,
) -> poem::Result<Redirect> {
    let user = db.verify(&login.name, &login.password).await;
    let Some(user) = user.map_err(fail)? else {
        let status = http::StatusCode::UNPROCESSABLE_ENTITY;
        return Err(poem::Error::from_string("Wrong name or password", status));
    };

    session.sign_in_as(&user).await.map_err(fail)?;
    Ok(Redirect::see_other(return_path(&login.return_to)))
}

#[handler]
async fn sign_out(Session(session): Session) -> poem::Result<Redirect> {
    session.sign_out().await.map_err(fail)?;
    Ok(Redirect::see_other("/"))
}

#[handler]
async fn me(Session(session): Session) -> poem::Result<String> {
    let user: Option<User> = session.user().await.map_err(fail)?;
    Ok(user.ok_or_else(|| fail(Problem::NOT_SIGNED_IN))?.name)
}

fn app(sessions: Sessions, site: &Site, db: Db) -> impl Endpoint + use<> {
    let transport = Arc::new(Transport::for_site(site));
    Route::new()
        .at("/sign-in", post(sign_in))
        .at("/sign-out", post(sign_out))
        .at("/me", get(me))
        .data(db)
        .around(move |next, request| {
            with_session(next, request, sessions.clone(), transport.clone())
        })
}
