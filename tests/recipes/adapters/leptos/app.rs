// A sign-in and a protected page for Leptos 0.8, to copy: see `docs/frameworks/leptos.md`.

use leptos::prelude::*;
use leptos::server_fn::codec::JsonEncoding;
use leptos_meta::{MetaTags, Stylesheet, provide_meta_context};
use leptos_router::components::{Redirect, Route, Router, Routes};
use leptos_router::hooks::use_location;
use leptos_router::{NavigateOptions, SsrMode, location::Url, path};

#[derive(Clone, Copy, Debug, serde::Deserialize, serde::Serialize)]
pub enum AppError {
    SignedOut,
    WrongPassword,
    Unavailable,
    Failed,
}

impl AppError {
    fn message(self) -> &'static str {
        match self {
            Self::SignedOut => "Please sign in again.",
            Self::WrongPassword => "Wrong name or password.",
            Self::Unavailable => "Please try again in a moment.",
            Self::Failed => "Something went wrong.",
        }
    }
}

impl FromServerFnError for AppError {
    type Encoder = JsonEncoding;

    /// The network has failed, or a proxy or the session layer has responded.
    fn from_server_fn_error(_: ServerFnErrorErr) -> Self {
        Self::Unavailable
    }
}

#[cfg(feature = "ssr")]
pub mod server {
    use axum::http::{StatusCode, request::Parts};
    use leptos::prelude::*;
    use leptos_axum::{
        LeptosRoutes, ResponseOptions, file_and_error_handler_with_context, generate_route_list,
    };
    use session_tower::{Error, Problem, Session, SessionLayer, Sessions, Site};

    use super::{App, AppError, shell};
    pub use crate::db::{Db, User};

    pub fn router(options: LeptosOptions, sessions: Sessions, site: &Site, db: Db) -> axum::Router {
        let context = move || provide_context(db.clone());
        let page = {
            let options = options.clone();
            move || shell(options.clone())
        };

        axum::Router::new()
            .leptos_routes_with_context(&options, generate_route_list(App), context.clone(), page)
            // An unknown address renders `App` too, so it needs the same context.
            .fallback(file_and_error_handler_with_context(context, shell))
            .layer(SessionLayer::for_site(sessions, site))
            .with_state(options)
    }

    pub async fn session() -> Result<Session, AppError> {
        leptos_axum::extract().await.map_err(fail)
    }

    pub async fn user() -> Result<User, AppError> {
        let user = session().await?.user().await.map_err(fail)?;
        user.ok_or_else(|| fail(Problem::NOT_SIGNED_IN))
    }

    /// Gives a session's error its status, such as 503. Any other error is logged, and is a 500.
    pub fn fail(error: impl Into<Error>) -> AppError {
        let status = error.into().response().status();
        set_status(status);
        match status {
            StatusCode::UNAUTHORIZED => AppError::SignedOut,
            StatusCode::SERVICE_UNAVAILABLE => AppError::Unavailable,
            _ => AppError::Failed,
        }
    }

    /// Sets an error's status, unless that would undo a redirect.
    pub fn set_status(status: StatusCode) {
        // The task of a WebSocket has neither.
        let request = use_context::<Parts>();
        let Some((request, response)) = request.zip(use_context::<ResponseOptions>()) else {
            return;
        };

        // A plain form is redirected back to its page, and a page after a 401 to the sign-in.
        let accept = request.headers.get("accept").and_then(|value| value.to_str().ok());
        let is_script = !accept.is_some_and(|accept| accept.contains("text/html"));
        let is_failed_page = request.method.is_safe() && status.is_server_error();
        if is_script || is_failed_page {
            response.set_status(status);
        }
    }
}

#[server]
async fn sign_in(name: String, password: String, return_to: String) -> Result<(), AppError> {
    let db = expect_context::<server::Db>();
    let Some(user) = db.verify(&name, &password).await.map_err(server::fail)? else {
        server::set_status(axum::http::StatusCode::UNPROCESSABLE_ENTITY);
        return Err(AppError::WrongPassword);
    };

    let session = server::session().await?;
    session.sign_in_as(&user).await.map_err(server::fail)?;
    // Anybody can write a link with `return_to`. This never leads to another site.
    leptos_axum::redirect(session_tower::return_path_or(&return_to, "/account"));
    Ok(())
}

#[server]
async fn sign_out() -> Result<(), AppError> {
    // The cookie is removed even if the store fails, so the user cannot try again.
    match server::session().await?.sign_out().await {
        Ok(()) => leptos_axum::redirect("/sign-in"),
        Err(_) => leptos_axum::redirect("/sign-in?sign_out=failed"),
    }
    Ok(())
}

#[server]
async fn my_email() -> Result<Option<String>, AppError> {
    let session = server::session().await?;
    let user: Option<server::User> = session.user().await.map_err(server::fail)?;
    Ok(user.map(|user| user.email))
}

#[server]
async fn my_note() -> Result<String, AppError> {
    let user = server::user().await?;
    let db = expect_context::<server::Db>();
    db.note(&user).await.map_err(server::fail)
}

#[server]
async fn save_note(text: String) -> Result<(), AppError> {
    let user = server::user().await?;
    let db = expect_context::<server::Db>();
    db.save_note(&user, &text).await.map_err(server::fail)
}

#[component]
pub fn App() -> impl IntoView {
    provide_meta_context();
    view! {
        <Stylesheet id="leptos" href="/pkg/my-app.css" />
        <Router>
            <NavBar />
            <Routes fallback=|| "Not found">
                <Route path=path!("/") view=|| "Welcome!" ssr=SsrMode::Async />
                <Route path=path!("/sign-in") view=SignInPage ssr=SsrMode::Async />
                <Route path=path!("/account") view=AccountPage ssr=SsrMode::Async />
            </Routes>
        </Router>
    }
}

#[component]
fn NavBar() -> impl IntoView {
    // Reloads on each new page, and so after a sign-in or a sign-out.
    let path = use_location().pathname;
    let email = Resource::new(move || path.get(), |_| my_email());
    let user = move || {
        Suspend::new(async move {
            match email.await {
                Ok(Some(email)) => view! { <a href="/account">{email}</a> }.into_any(),
                Ok(None) => view! { <a href="/sign-in">"Sign in"</a> }.into_any(),
                Err(_) => ().into_any(), // An outage is no sign-out.
            }
        })
    };
    view! { <nav><Transition>{user}</Transition></nav> }
}

#[component]
fn SignInPage() -> impl IntoView {
    let sign_in = ServerAction::<SignIn>::new();
    let error = move || sign_in.value().get()?.err().map(AppError::message);

    // Not `use_query_map`, which decodes twice, and so breaks an address with `%20` or `%26`.
    let search = use_location().search;
    let query = move |prefix: &str| {
        let search = search.get();
        let value = search.split('&').find_map(|pair| pair.strip_prefix(prefix));
        value.map(Url::unescape)
    };

    view! {
        <Show when=move || query("sign_out=").is_some()>
            <p>"This browser is signed out, but we could not end the session on our server."</p>
        </Show>
        <ActionForm action=sign_in>
            <input type="hidden" name="return_to" value=move || query("return_to=") />
            <label>"Name" <input name="name" /></label>
            <label>"Password" <input name="password" type="password" /></label>
            <button disabled=sign_in.pending()>"Sign in"</button>
        </ActionForm>
        <p role="alert">{error}</p>
    }
}

#[component]
fn AccountPage() -> impl IntoView {
    let sign_out = ServerAction::<SignOut>::new();
    let note = Resource::new(|| (), |()| my_note());
    let content = move || {
        Suspend::new(async move {
            match note.await {
                Ok(text) => view! { <NoteForm text /> }.into_any(),
                Err(error) => show_error(error),
            }
        })
    };
    view! {
        <Suspense>{content}</Suspense>
        <ActionForm action=sign_out><button>"Sign out"</button></ActionForm>
        {move || sign_out.value().get()?.err().map(show_error)}
    }
}

#[component]
fn NoteForm(text: String) -> impl IntoView {
    let save = ServerAction::<SaveNote>::new();
    view! {
        <ActionForm action=save>
            <label>"Note" <input name="text" value=text /></label>
            <button>"Save"</button>
        </ActionForm>
        {move || save.value().get()?.err().map(show_error)}
    }
}

/// Goes to the sign-in if the session has ended. Any other error leaves the page open.
fn show_error(error: AppError) -> AnyView {
    match error {
        AppError::SignedOut => view! { <ToSignIn /> }.into_any(),
        error => view! { <p role="alert">{error.message()}</p> }.into_any(),
    }
}

#[component]
fn ToSignIn() -> impl IntoView {
    let location = use_location();
    let mut here = location.pathname.get_untracked();

    // Not `location.query`, which decodes twice.
    let search = location.search.get_untracked();
    for pair in search.split_terminator('&') {
        // A plain form's error must not come back after the sign-in.
        if !pair.starts_with("__err=") && !pair.starts_with("__path=") {
            here.push(if here.contains('?') { '&' } else { '?' });
            here.push_str(pair);
        }
    }

    // Without `replace`, the back button would lead here, and so to the sign-in again.
    let options = NavigateOptions { replace: true, ..Default::default() };
    view! { <Redirect path=format!("/sign-in?return_to={}", Url::escape(&here)) options /> }
}
