//! Each store call of each operation fails in turn, before and after it takes effect.

mod features;

use std::time::Duration;

use session_core::{SessionHandle, SessionId, SignIn};
use session_token::TokenError;
use test_example::User;
use test_intercept::{Fault, Verb};

use crate::client::{Client, Phone, refusal};
use crate::scene::{BY_MAIL, MINUTE, Scene, provider};
use crate::table::{Credential, Ending, works};

/// The times after which a client tries again.
const PAUSES: [Duration; 2] = [Duration::ZERO, MINUTE.saturating_mul(10)];

type Checked = Result<(), &'static str>;

fn ensure(holds: bool, otherwise: &'static str) -> Checked {
    holds.then_some(()).ok_or(otherwise)
}

/// The failure of one call.
#[derive(Debug)]
struct Failure {
    call: usize,
    fault: Fault,
    /// The name of that call, if the operation came so far.
    verb: Option<Verb>,
}

impl Failure {
    async fn during<T>(
        &mut self,
        scene: &mut Scene,
        operation: impl AsyncFnOnce(&mut Scene) -> T,
    ) -> T {
        scene.store.calls();
        scene.store.fail_after(self.call, self.fault);
        let result = Box::pin(operation(scene)).await;

        scene.store.heal();
        self.verb = scene.store.calls().get(self.call).copied();
        result
    }
}

/// Plays a story with every failure, and at last with none. Returns a line for each broken check.
async fn sweep(name: &str, story: impl AsyncFn(&mut Failure) -> Checked) -> String {
    let mut wrong = String::new();
    for call in 0.. {
        for fault in [Fault::Refused, Fault::CallLost, Fault::AnswerLost] {
            let mut failure = Failure {
                call,
                fault,
                verb: None,
            };
            if let Err(reason) = Box::pin(story(&mut failure)).await {
                wrong += &format!("{name}, {failure:?}: {reason}\n");
            }

            match failure.verb {
                None => return wrong,
                // A read has no effect, so its failures are all alike.
                Some(verb) if !Verb::WRITES.contains(&verb) => break,
                Some(_) => {}
            }
        }
    }
    wrong
}

async fn scene(credential: Credential, ending: Ending) -> Scene {
    Box::pin(Scene::before(credential, ending, true)).await
}

fn has_new_password(scene: &Scene) -> bool {
    scene.db.change("alice", |_| ()).password_hash == "new"
}

/// Returns whether Alice's browser is signed in, and whether her phone is.
async fn signed_in(scene: &mut Scene) -> [bool; 2] {
    let browser = scene.owner.user(&scene.server).await;
    scene.phone.refresh(&scene.tokens).await;
    let phone = scene.phone.client.user(&scene.server).await;
    [browser.is_some(), phone.is_some()]
}

/// Brings an ending about as an honest client does, which tries again after a failure.
async fn end(scene: &mut Scene, ending: Ending, pause: Duration, failure: &mut Failure) -> Checked {
    let browser = scene.owner.clone();
    let ended = failure
        .during(scene, async |scene| scene.end(ending).await)
        .await;
    scene.clock.advance(pause);

    // The old password in a repeated form would be wrong.
    if ended.is_none() && !has_new_password(scene) {
        if !pause.is_zero() {
            scene.phone.refresh(&scene.tokens).await;
        }
        // E36: the cookie is removed, and the user is told that the session may live.
        if ending == Ending::SignOut {
            scene.owner = browser;
        }
        let repeated = Box::pin(scene.end(ending)).await;
        // E36: the link may be spent.
        ensure(
            repeated.is_some() || ending == Ending::SpendLink,
            "the retry fails",
        )?;
    }
    scene.follow_redirect(ending).await;
    Ok(())
}

/// SECURITY 132
#[tokio::test(start_paused = true)]
async fn no_copy_survives_an_ending_because_a_call_has_failed() {
    let mut wrong = String::new();
    for &(credential, _) in Credential::ALL {
        // The write that ends the plain cookie ends these, too.
        if matches!(
            credential,
            Credential::RenamedCookie
                | Credential::Bridge
                | Credential::BoundCookie
                | Credential::Stream
        ) {
            continue;
        }
        for &(ending, _) in Ending::ALL {
            // Nobody is told of an automatic renewal. A later request makes up for one that fails.
            if works(credential, ending) || ending == Ending::AutomaticRenewal {
                continue;
            }
            let story = async |failure: &mut Failure| {
                let mut scene = scene(credential, ending).await;
                end(&mut scene, ending, Duration::ZERO, failure).await?;
                ensure(!scene.read().await, "the copy works")
            };
            wrong += &sweep(&format!("{credential:?} after {ending:?}"), story).await;
        }
    }
    assert!(wrong.is_empty(), "{wrong}");
}

/// SECURITY 132, 133
#[tokio::test(start_paused = true)]
async fn a_failed_call_does_not_change_who_stays_signed_in() {
    let mut wrong = String::new();
    for &(ending, _) in Ending::ALL {
        let mut undisturbed = Box::pin(Scene::after(Credential::Cookie, ending, true)).await;
        let expected = signed_in(&mut undisturbed).await;
        if matches!(
            ending,
            Ending::RenewTokens | Ending::TokensSignOutOthers | Ending::TokensChangePassword
        ) {
            assert_eq!(expected, [false, true], "{ending:?}");
        }

        for pause in PAUSES {
            let story = async |failure: &mut Failure| {
                let mut scene = scene(Credential::Cookie, ending).await;
                let mut other = scene.sign_in_elsewhere().await;
                end(&mut scene, ending, pause, failure).await?;

                // Asking who is signed in would end the session for its stamp.
                let other = other.post(&scene.server, SessionHandle::id).await.flatten();
                ensure(
                    other.is_none() || !ending.signs_out_other_devices(),
                    "another device lives",
                )?;
                ensure(
                    signed_in(&mut scene).await == expected,
                    "the owner fares differently",
                )
            };
            wrong += &sweep(&format!("{ending:?}, pause {pause:?}"), story).await;
        }
    }
    assert!(wrong.is_empty(), "{wrong}");
}

/// SECURITY 132
#[tokio::test(start_paused = true)]
async fn a_credential_whose_use_has_failed_works_again() {
    let mut wrong = String::new();
    for &(credential, _) in Credential::ALL {
        // A stream makes no request, and a link may be spent (E36).
        if matches!(credential, Credential::Stream | Credential::Link) {
            continue;
        }
        for pause in PAUSES {
            if !pause.is_zero() && !works(credential, Ending::ElevenMinutes) {
                continue;
            }
            let story = async |failure: &mut Failure| {
                let mut scene = scene(credential, Ending::Nothing).await;
                let first_request = async |scene: &mut Scene| {
                    let mut client = scene.exchange().await?;
                    let user = client.post(&scene.server, SessionHandle::subject).await;
                    Some((client, user))
                };

                let Some((mut client, user)) = failure.during(&mut scene, first_request).await
                else {
                    scene.clock.advance(pause);
                    return ensure(scene.read().await, "the credential is lost");
                };
                ensure(user != Some(None), "the failure looks like a sign-out")?;
                ensure(
                    client.user(&scene.server).await.is_some(),
                    "the client is signed out",
                )
            };
            wrong += &sweep(&format!("{credential:?}, pause {pause:?}"), story).await;
        }
    }
    assert!(wrong.is_empty(), "{wrong}");
}

/// The ways in which Bob signs in.
#[derive(Clone, Copy, Debug, PartialEq)]
enum WayIn {
    Password,
    Ticket,
    KeptTicket,
    Provider,
    SecondFactor,
    Link,
    WebView,
}

async fn sign_in(scene: &Scene, browser: &mut Client, way: WayIn) -> Option<()> {
    let bob = User::new("bob");
    let sessions = &scene.server.sessions;

    let first_step = async |session: &SessionHandle| match way {
        WayIn::Password => session.sign_in_as(&bob).await,
        WayIn::Ticket => {
            session
                .sign_in(SignIn::new(sessions.begin_sign_in("bob").await?))
                .await
        }
        WayIn::KeptTicket => {
            session
                .keep_ticket(&sessions.begin_sign_in("bob").await?)
                .await
        }
        WayIn::Provider => session.sign_in_as(&bob).provider(provider()).await,
        WayIn::SecondFactor => session.sign_in_as(&bob).require_second_factor("/").await,
        WayIn::Link => {
            let link = sessions.issue_link(BY_MAIL, &bob).await?;
            session
                .sign_in_as(&session.spend_link(BY_MAIL, &link).await?)
                .await
        }
        WayIn::WebView => {
            let app = scene.tokens.new_session();
            app.sign_in_as(&bob).await?;
            let phone = Phone::new(scene.tokens.issue(&app).await.map_err(refusal)?);
            let code = scene.tokens.web_view_code(&phone.refresh_token).await;
            session.open_web_view(&code.map_err(refusal)?).await
        }
    };
    browser.post(&scene.server, first_step).await?;

    let second_step = async |session: &SessionHandle| match way {
        WayIn::KeptTicket => {
            session
                .sign_in(SignIn::new(session.kept_ticket().await?.unwrap()))
                .await
        }
        WayIn::SecondFactor => session
            .try_second_factor::<User>()
            .await?
            .finish("otp")
            .await
            .map(drop),
        _ => Ok(()),
    };
    browser.post(&scene.server, second_step).await
}

/// SECURITY 42, 132
#[tokio::test(start_paused = true)]
async fn a_sign_in_keeps_the_cart_and_ends_the_previous_session() {
    let ways = [
        WayIn::Password,
        WayIn::Ticket,
        WayIn::KeptTicket,
        WayIn::Provider,
        WayIn::SecondFactor,
        WayIn::Link,
        WayIn::WebView,
    ];
    let mut wrong = String::new();
    for way in ways {
        for previous in [
            None,
            Some(Credential::Cookie),
            Some(Credential::Impersonation),
        ] {
            let story = async |failure: &mut Failure| {
                let mut scene =
                    scene(previous.unwrap_or(Credential::Cookie), Ending::Nothing).await;
                let mut browser = match previous {
                    Some(_) => scene.exchange().await.unwrap(),
                    None => Client::default(),
                };
                let shop = async |session: &SessionHandle| session.insert("cart", &1).await;
                browser.post(&scene.server, shop).await.unwrap();

                let attempt = async |scene: &mut Scene| sign_in(scene, &mut browser, way).await;
                if failure.during(&mut scene, attempt).await.is_none() {
                    let repeated = Box::pin(sign_in(&scene, &mut browser, way)).await;
                    ensure(repeated.is_some(), "the retry fails")?;
                }

                let user = browser.user(&scene.server).await;
                ensure(user.as_deref() == Some("bob"), "Bob is not signed in")?;
                if previous.is_some() {
                    let record = scene.server.sessions.record_of(scene.id).await.unwrap();
                    return ensure(record.is_none(), "Alice's session lives");
                }
                let cart = browser
                    .post(&scene.server, async |session| session.get("cart").await)
                    .await;
                ensure(
                    cart == Some(Some(1)) || way == WayIn::WebView,
                    "the cart is lost",
                )
            };
            wrong += &sweep(&format!("{way:?} after {previous:?}"), story).await;
        }
    }
    assert!(wrong.is_empty(), "{wrong}");
}

/// What a request may only do while its session and its credential last.
#[derive(Clone, Copy, Debug)]
enum Privilege {
    Update,
    Confirm,
    ActAs,
    Issue,
    WebViewCode,
    ChangePassword,
    SignOutDevice,
    SignOutOthers,
    SignOutEverywhere,
    RenewTokens,
    TokensSignOutOthers,
    TokensChangePassword,
}

impl Privilege {
    const ALL: [Self; 12] = [
        Self::Update,
        Self::Confirm,
        Self::ActAs,
        Self::Issue,
        Self::WebViewCode,
        Self::ChangePassword,
        Self::SignOutDevice,
        Self::SignOutOthers,
        Self::SignOutEverywhere,
        Self::RenewTokens,
        Self::TokensSignOutOthers,
        Self::TokensChangePassword,
    ];

    async fn exercise(
        self,
        scene: &Scene,
        session: &SessionHandle,
        other: SessionId,
    ) -> Result<(), TokenError> {
        let tokens = &scene.tokens;
        let token = &scene.phone.refresh_token;
        let save = scene.db.set_password_hash("alice", "new");

        match self {
            Self::Update => _ = session.update("n", |_| 1).await?,
            Self::Confirm => session.confirm(&User::new("alice"), "pwd").await?,
            Self::ActAs => session.act_as("carol").await?,
            Self::Issue => _ = tokens.issue(session).await?,
            Self::WebViewCode => _ = session.web_view_code().await?,
            Self::ChangePassword => session.change_password(save).await?,
            Self::SignOutDevice => _ = session.sign_out_device(other).await?,
            Self::SignOutOthers => _ = session.sign_out_others().await?,
            Self::SignOutEverywhere => _ = session.sign_out_everywhere().await?,
            Self::RenewTokens => _ = tokens.renew(session, token).await?,
            Self::TokensSignOutOthers => _ = tokens.sign_out_others(session, token).await?,
            Self::TokensChangePassword => _ = tokens.change_password(session, token, save).await?,
        }
        Ok(())
    }
}

/// SECURITY 132
#[tokio::test(start_paused = true)]
async fn a_browser_can_repeat_what_has_failed() {
    let mut wrong = String::new();
    for privilege in Privilege::ALL {
        for pause in PAUSES {
            let story = async |failure: &mut Failure| {
                let mut scene = scene(Credential::Cookie, Ending::Nothing).await;
                let other = other_device(&scene).await;
                let mut browser = scene.owner.clone();
                let mut post = async |scene: &mut Scene| {
                    let handler = async |session: &SessionHandle| {
                        privilege
                            .exercise(scene, session, other)
                            .await
                            .map_err(refusal)
                    };
                    browser.post(&scene.server, handler).await
                };

                if failure.during(&mut scene, &mut post).await.is_some() {
                    return Ok(());
                }
                scene.clock.advance(pause);
                ensure(post(&mut scene).await.is_some(), "the retry fails")
            };
            wrong += &sweep(&format!("{privilege:?}, pause {pause:?}"), story).await;
        }
    }
    assert!(wrong.is_empty(), "{wrong}");
}

/// SECURITY 119, 132
#[tokio::test(start_paused = true)]
async fn a_failed_call_gives_a_slow_request_of_an_ended_session_nothing() {
    let mut wrong = String::new();
    for privilege in Privilege::ALL {
        for credential in [Credential::Cookie, Credential::AccessToken] {
            for ending in [Ending::SignOut, Ending::Renew] {
                let story = async |failure: &mut Failure| {
                    let mut scene = scene(credential, ending).await;
                    let other = other_device(&scene).await;
                    let mut thief = scene.exchange().await.unwrap();
                    let server = scene.server.clone();

                    let slow = async |session: &SessionHandle| {
                        session.subject().await?.unwrap();
                        Box::pin(scene.end(ending)).await.unwrap();
                        let attempt = async |scene: &mut Scene| {
                            privilege.exercise(scene, session, other).await
                        };
                        failure.during(&mut scene, attempt).await.map_err(refusal)
                    };
                    ensure(thief.post(&server, slow).await.is_none(), "it succeeds")?;

                    let other = server.sessions.record_of(other).await.unwrap();
                    ensure(other.is_some(), "another device is signed out")?;
                    ensure(!has_new_password(&scene), "the password has changed")?;
                    ensure(
                        thief.user(&server).await.is_none(),
                        "the thief is signed in",
                    )
                };
                wrong += &sweep(
                    &format!("{privilege:?} by {credential:?} after {ending:?}"),
                    story,
                )
                .await;
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong}");
}

async fn other_device(scene: &Scene) -> SessionId {
    let mut device = scene.sign_in_elsewhere().await;
    let id = device.post(&scene.server, SessionHandle::id).await;
    id.flatten().unwrap()
}
