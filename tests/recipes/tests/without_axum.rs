//! A sign-in and a sign-out on each of the HTTP frameworks that do not build on axum.

use std::collections::HashMap;
use std::net::SocketAddr;

use http::StatusCode;
use session_tower::{Problem, SessionError, SessionHandle};
use test_recipes::{Browser, Db, User, World};

const LOGIN: &str = "name=alice&password=wonderland";

async fn check_sign_in(world: World, server: SocketAddr) {
    let mut browser = Browser::new(server);
    assert_eq!(browser.get("/me").await.status(), 401);

    for (from, password, status) in [
        ("same-origin", "wrong", 422),
        ("same-origin", "wonderland", 303),
        ("cross-site", "wrong", 403),
        ("same-origin", "panic", 500),
    ] {
        let form = format!("name=alice&password={password}");
        let response = browser.post(from, "/sign-in", &form).await;
        assert_eq!(response.status(), status, "{from} {password}");

        if status == 422 {
            assert_eq!(response.body(), "Wrong name or password");
            // A response that has not used the session gets no caching headers.
            assert!(!response.headers().contains_key("vary"));
        }
    }
    world.assert_address_was_logged();
    assert_eq!(browser.get("/no/such/page").await.status(), 404);

    world.begin_outage();
    assert_eq!(browser.get("/me").await.status(), 503);
    assert_eq!(browser.get("/no/such/page").await.status(), 404);
    world.store.heal();
    assert_eq!(browser.get("/me").await.body(), "alice");

    check_sign_out(&world, &mut browser).await;
}

async fn check_sign_out(world: &World, browser: &mut Browser) {
    let response = browser.post("same-origin", "/sign-out", "leave=1").await;
    assert_eq!(response.status(), 303);
    assert_eq!(browser.get("/me").await.status(), 401);

    // During an outage it fails, but still removes the cookie.
    browser.post("same-origin", "/sign-in", LOGIN).await;
    world.begin_outage();
    let response = browser.post("same-origin", "/sign-out", "leave=1").await;
    assert_eq!(response.status(), 503);
    world.store.heal();
    assert_eq!(browser.get("/me").await.status(), 401);
}

async fn check_return_to(server: SocketAddr) {
    for (field, expected) in [
        ("", "/"),
        ("&return_to=/orders%3Fq%3Da%2520b|c", "/orders?q=a%20b|c"),
        ("&return_to=//other.test", "/"),
        ("&return_to=https://other.test", "/"),
        ("&return_to=/a%0Ab", "/"),
    ] {
        let form = format!("{LOGIN}{field}");
        let mut browser = Browser::new(server);
        let response = browser.post("same-origin", "/sign-in", &form).await;
        assert_eq!(response.headers()["location"], expected, "{field}");
    }

    // `return_path` accepts this, but it is no valid URI.
    let form = format!("{LOGIN}&return_to=/<a>");
    let mut browser = Browser::new(server);
    let response = browser.post("same-origin", "/sign-in", &form).await;
    assert_eq!(response.status(), 303);
}

/// The handler for recipes that show none. The form says whether to sign in or out. Without one,
/// it returns the user's name.
async fn handle(session: SessionHandle, form: HashMap<String, String>) -> (StatusCode, String) {
    let response = async {
        if let Some(password) = form.get("password") {
            let Some(user) = Db::default().verify(&form["name"], password).await.unwrap() else {
                let text = "Wrong name or password".into();
                return Ok((StatusCode::UNPROCESSABLE_ENTITY, text));
            };
            session.sign_in_as(&user).await?;
        } else if form.contains_key("leave") {
            session.sign_out().await?;
        } else {
            let user: User = session.user().await?.ok_or(SessionError::NotSignedIn)?;
            return Ok((StatusCode::OK, user.name));
        }
        Ok((StatusCode::SEE_OTHER, String::new()))
    };

    let fail = |error: SessionError| (Problem::from(&error).status(), String::new());
    response.await.unwrap_or_else(fail)
}

mod on_poem {
    use poem::{Server, listener::TcpAcceptor};
    use test_recipes::{Db, User, World, listen};

    include!("../adapters/poem/sign_in.rs");
    include!("../adapters/poem/middleware.rs");

    #[tokio::test]
    async fn a_user_signs_in() {
        let world = World::default();
        let (listener, address) = listen().await;
        let app = app(world.sessions.clone(), &world.site, world.db.clone());
        let acceptor = TcpAcceptor::from_tokio(listener).unwrap();
        tokio::spawn(Server::new_with_acceptor(acceptor).run(app));

        super::check_sign_in(world, address).await;
        super::check_return_to(address).await;
    }

    #[tokio::test]
    async fn a_handler_that_has_taken_a_value_goes_on_when_its_request_is_dropped() {
        let (orders, mut placed) = tokio::sync::mpsc::unbounded_channel();
        let checkout = poem::endpoint::make(move |request: Request| {
            let orders = orders.clone();
            async move {
                let session: &SessionHandle = request.data().unwrap();
                session.insert("cart", &1).await.unwrap();
                session.save().await.unwrap();
                let cart: Option<u32> = session.take("cart").await.unwrap();

                orders.send(None).unwrap();
                tokio::task::yield_now().await;
                orders.send(cart).unwrap();
            }
        });

        let world = World::default();
        let transport = Arc::new(Transport::for_site(&world.site));
        let request = Request::builder().uri_str("/").finish();
        tokio::select! {
            biased;
            _ = placed.recv() => {}
            _ = with_session(checkout, request, world.sessions.clone(), transport) => {
                panic!("the request was not dropped")
            }
        }

        assert_eq!(placed.recv().await, Some(Some(1)));
    }
}

mod on_rocket {
    use test_recipes::{Db, User, World, listen, serve_rocket};

    include!("../adapters/rocket/sign_in.rs");
    include!("../adapters/rocket/fairing.rs");

    #[tokio::test]
    async fn a_user_signs_in() {
        let world = World::default();
        let (listener, address) = listen().await;
        let app = app(world.sessions.clone(), &world.site, world.db.clone());
        tokio::spawn(serve_rocket(listener, app));

        super::check_sign_in(world, address).await;
        super::check_return_to(address).await;
    }
}

mod on_salvo {
    use salvo::conn::tcp::TcpAcceptor;
    use test_recipes::{World, listen, recipe};

    recipe!("other-frameworks/salvo-1.rs");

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
            self.0.sign_out_user(user).await.unwrap();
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
        browser.post("same-origin", "/sign-in", super::LOGIN).await;
        let response = browser.post("same-origin", "/reset", "").await;
        assert_eq!(response.status(), 200);
    }
}

mod on_warp {
    use test_recipes::{World, listen, recipe};
    use warp::{Filter, Reply};

    recipe!("other-frameworks/warp-1.rs");

    #[tokio::test]
    async fn a_user_signs_in() {
        let routes = warp::path!(String)
            .and(warp::ext::get::<session_tower::SessionHandle>())
            .and(warp::body::form())
            .then(|_page, session, form| super::handle(session, form))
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
