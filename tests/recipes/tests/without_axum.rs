//! One sign-in on each of the HTTP frameworks that do not build on axum.

use std::collections::HashMap;
use std::net::SocketAddr;

use http::StatusCode;
use session_tower::{Problem, SessionError, SessionHandle};
use test_recipes::{Browser, Db, User, World};

async fn check_sign_in(world: World, server: SocketAddr) {
    let mut browser = Browser::new(server);
    assert_eq!(browser.get("/me").await.status(), 401);

    for (from, password, status) in [
        ("same-origin", "wrong", 401),
        ("same-origin", "wonderland", 200),
        ("cross-site", "wrong", 403),
        ("same-origin", "panic", 500),
    ] {
        let form = format!("name=alice&password={password}");
        let response = browser.post(from, "/sign-in", &form).await;
        assert_eq!(response.status(), status, "{from} {password}");

        // A response that has not used the session gets no caching headers.
        if status == 401 {
            assert!(!response.headers().contains_key("vary"));
        }
    }
    world.assert_address_was_logged();

    world.begin_outage();
    assert_eq!(browser.get("/me").await.status(), 503);
    world.store.heal();
    assert_eq!(browser.get("/me").await.body(), "alice");
}

/// The handler for recipes that show none: signs in with a form, and returns the user's name.
async fn handle(session: SessionHandle, form: HashMap<String, String>) -> (StatusCode, String) {
    let user = async {
        let Some(password) = form.get("password") else {
            return session.user::<User>().await;
        };
        let user = Db::default().verify(&form["name"], password).await.unwrap();
        let user = user.ok_or(SessionError::NotSignedIn)?;
        session.sign_in_as(&user).await?;
        Ok(Some(user))
    };

    match user.await {
        Ok(Some(user)) => (StatusCode::OK, user.name),
        Ok(None) => (StatusCode::UNAUTHORIZED, String::new()),
        Err(error) => (Problem::from(&error).status(), String::new()),
    }
}

mod on_poem {
    use poem::{Server, listener::TcpAcceptor};
    use test_recipes::{Db, User, World, listen, recipe};

    recipe!("poem/sign-in-1.rs");
    recipe!("poem/the-middleware-1.rs");

    #[tokio::test]
    async fn a_user_signs_in() {
        let world = World::default();
        let (listener, address) = listen().await;
        let app = app(world.sessions.clone(), &world.site, world.db.clone());
        let acceptor = TcpAcceptor::from_tokio(listener).unwrap();
        tokio::spawn(Server::new_with_acceptor(acceptor).run(app));

        super::check_sign_in(world, address).await;
    }
}

mod on_rocket {
    use test_recipes::{Db, User, World, listen, recipe, serve_rocket};

    recipe!("rocket/sign-in-1.rs");
    recipe!("rocket/the-fairing-1.rs");

    #[tokio::test]
    async fn a_user_signs_in() {
        let world = World::default();
        let (listener, address) = listen().await;
        let app = app(world.sessions.clone(), &world.site, world.db.clone());
        tokio::spawn(serve_rocket(listener, app));

        super::check_sign_in(world, address).await;
    }
}

mod on_salvo {
    use salvo::conn::tcp::TcpAcceptor;
    use test_recipes::{World, listen, recipe};

    recipe!("without-axum/salvo-1.rs");

    #[handler]
    async fn page(request: &mut Request, response: &mut Response) {
        let session = request.extensions().get::<SessionHandle>().unwrap().clone();
        let form = request.parse_form().await.unwrap_or_default();
        let (status, text) = super::handle(session, form).await;
        response.status_code(status).render(text);
    }

    #[tokio::test]
    async fn a_user_signs_in() {
        let world = World::default();
        let (listener, address) = listen().await;
        let app = with_sessions(Router::with_path("{page}").goal(page), world.layer());
        tokio::spawn(Server::new(TcpAcceptor::try_from(listener).unwrap()).serve(app));

        super::check_sign_in(world, address).await;
    }

    /// Signs alice out through the application's `Sessions`, which must find the request's session.
    struct Reset(session_tower::Sessions);

    #[handler]
    impl Reset {
        async fn handle(&self, request: &mut Request) -> StatusCode {
            let session = request.extensions().get::<SessionHandle>().unwrap();
            let user = session.subject().await.unwrap().unwrap();
            self.0.sign_out(user).await.unwrap();
            session.insert("n", &1).await.unwrap();
            StatusCode::OK
        }
    }

    #[tokio::test]
    async fn a_reset_can_write_after_it_has_signed_its_own_browser_out() {
        let world = World::default();
        let (listener, address) = listen().await;
        let routes = Router::new()
            .push(Router::with_path("sign-in").goal(page))
            .push(Router::with_path("reset").goal(Reset(world.sessions.clone())));
        let app = with_sessions(routes, world.layer());
        tokio::spawn(Server::new(TcpAcceptor::try_from(listener).unwrap()).serve(app));

        let mut browser = super::Browser::new(address);
        let form = "name=alice&password=wonderland";
        browser.post("same-origin", "/sign-in", form).await;
        let response = browser.post("same-origin", "/reset", "").await;
        assert_eq!(response.status(), 200);
    }
}

mod on_warp {
    use test_recipes::{World, listen, recipe};
    use warp::{Filter, Reply};

    recipe!("without-axum/warp-1.rs");

    #[tokio::test]
    async fn a_user_signs_in() {
        let routes = warp::ext::get::<session_tower::SessionHandle>()
            .and(warp::body::form())
            .then(super::handle)
            .map(|(status, text)| warp::reply::with_status(text, status).into_response())
            .boxed();

        let world = World::default();
        let layer = world.layer();
        let (listener, address) = listen().await;
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(serve(stream, routes.clone(), layer.clone()));
            }
        });

        super::check_sign_in(world, address).await;
    }
}
