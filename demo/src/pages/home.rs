//! The shop page.

use axum::extract::rejection::QueryRejection;
use axum::extract::{Query, State};
use axum::response::Redirect;
use maud::{Html, html};
use serde::Deserialize;
use session_core::{SessionError, Verdict};
use session_tower::Session;

use super::check_out::reviewed_field;
use super::layout::render;
use super::visitor::Visitor;
use super::{notice, support};
use crate::app::App;
use crate::body::Form;
use crate::problem::{Kind, Problem};
use crate::shop::{self, CART, Cart, TEAS, VISITS};

pub(crate) async fn home(
    State(app): State<App>,
    session: Session,
    query: Result<Query<notice::Query>, QueryRejection>,
) -> Result<Html, Problem> {
    // Looking at the page creates no session: a visitor without one gets no cookie, and nothing is
    // stored.
    let verdict = session.verdict().await?;
    if verdict == Verdict::Accepted {
        match session.update(VISITS, increment).await {
            // The session ended a moment ago. The page also works without one.
            Ok(_) | Err(SessionError::Ended) => {}
            Err(error) => return Err(error.into()),
        }
    }

    let visits = session.get(VISITS).await?.unwrap_or(0);
    let cart = shop::current_cart(&session).await?;
    let visitor = Visitor::of(&session).await?;

    let body = html! {
        section.card {
            p.eyebrow { "A shop for trying out sessions" }
            h1 { "Tea for a mad party" }
            (visits_line(&visitor, visits, verdict))
        }
        (support::customers(&visitor))
        section aria-labelledby="shelf-title" {
            h2 #shelf-title { "On the shelf" }
            (shelf())
        }
        section.card aria-labelledby="cart-title" {
            h2 #cart-title { "Your cart" }
            (cart_table(&visitor, &cart))
        }
    };

    let notice = query.ok().and_then(|query| query.notice());
    Ok(render(&app, &visitor, "Shop", notice, &body))
}

fn visits_line(visitor: &Visitor, visits: u64, verdict: Verdict) -> Html {
    html! {
        @if visitor.live().is_some() {
            p.lead {
                "You have opened this page "
                strong #visits { (visits) }
                @if visits == 1 { " time" } @else { " times" }
                " in this session."
            }
        } @else if verdict == Verdict::Unknown {
            p.lead {
                "Your session has expired, or was ended on another device. Nothing is stored about you "
                "until you put tea into the cart, or sign in."
            }
        } @else {
            p.lead {
                "Nothing is stored about you: you have no session and no cookie until there is "
                "something to remember. Put tea into the cart, or sign in."
            }
        }
    }
}

fn shelf() -> Html {
    html! {
        ul.shelf {
            @for tea in &TEAS {
                li {
                    h3 { (tea.name) }
                    p.dim { (tea.note) }
                    div.buy {
                        span.price { (shop::price(tea.cents)) }
                        (cart_form("add", tea, &html! {
                            button type="submit" aria-label={ "Add " (tea.name) " to the cart" } { "Add" }
                        }))
                    }
                }
            }
        }
    }
}

fn cart_table(visitor: &Visitor, cart: &Cart) -> Html {
    html! {
        @if shop::lines(cart).next().is_none() {
            p.hint #empty {
                "Your cart is empty."
                @if visitor.subject().is_none() { " Anything you add is kept when you sign in." }
            }
        } @else {
            table {
                thead {
                    tr { th scope="col" { "Tea" } th scope="col" { "Quantity" } th.number scope="col" { "Price" } }
                }
                tbody {
                    @for (tea, count) in shop::lines(cart) {
                        tr {
                            th scope="row" { (tea.name) }
                            td {
                                span.count {
                                    (cart_form("remove", tea, &html! {
                                        button.quiet.small type="submit" aria-label={ "One " (tea.name) " less" } { "−" }
                                    }))
                                    span { (count) }
                                    (cart_form("add", tea, &html! {
                                        button.quiet.small type="submit" aria-label={ "One " (tea.name) " more" } { "+" }
                                    }))
                                }
                            }
                            td.number { (shop::price(tea.cents.saturating_mul(count))) }
                        }
                    }
                }
                tfoot {
                    tr {
                        th scope="row" colspan="2" { "Total" }
                        td.number { strong #total { (shop::price(shop::total(cart))) } }
                    }
                }
            }

            form method="post" action="/check-out" {
                (reviewed_field(cart))
                button type="submit" { "Check out" }
            }
        }
    }
}

fn cart_form(action: &str, tea: &shop::Tea, button: &Html) -> Html {
    html! {
        form method="post" action="/cart" {
            input type="hidden" name="action" value=(action);
            input type="hidden" name="tea" value=(tea.id);
            (button)
        }
    }
}

fn increment(visits: Option<u64>) -> u64 {
    visits.unwrap_or(0).saturating_add(1)
}

#[derive(Debug, Deserialize)]
pub(crate) struct CartForm {
    action: Action,
    tea: String,
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Action {
    Add,
    Remove,
}

pub(crate) async fn change_cart(
    session: Session,
    Form(form): Form<CartForm>,
) -> Result<Redirect, Problem> {
    let tea = shop::find(&form.tea)
        .ok_or_else(|| Problem::new(Kind::BadRequest, "the shop does not sell this tea"))?;
    let change = |cart: Option<Cart>| {
        let mut cart = cart.unwrap_or_default();
        match form.action {
            Action::Add => shop::add(&mut cart, tea),
            Action::Remove => shop::remove(&mut cart, tea),
        }
        cart
    };

    // A page that is still open may show packs that have been ordered since.
    shop::current_cart(&session).await?;
    session.update(CART, change).await?;
    Ok(Redirect::to("/#cart-title"))
}
