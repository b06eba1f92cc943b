//! Moves with a limit on attempts.

use session_core::adapter::Presented;
use session_core::{AttemptLimit, Client, SessionError, SessionHandle};

use super::Player;
use super::reply::{Outcome, Reply};
use super::request::{Exchange, InFlight, Route};
use super::tokens::BLANK;
use crate::model::guesses::{Count, PER_ACCOUNT, PER_CLIENT, PER_PAIR, WINDOW};
use crate::model::{Checked, Truth};
use crate::moves::{Guess, User};
use crate::story::Point;

const LIMIT: AttemptLimit = AttemptLimit::new("password", PER_PAIR, WINDOW)
    .per_account(PER_ACCOUNT)
    .per_client(PER_CLIENT);

const fn counts(user: User, client: u8) -> [Count; 3] {
    [
        Count::Pair(user, client),
        Count::Account(user),
        Count::Client(client),
    ]
}

impl Player<'_> {
    pub(super) async fn try_password(&mut self, user: User, client: u8, guess: Guess) -> Checked {
        narrate!(
            self,
            "client {client} tries a password of {user}: {guess:?}"
        );
        let attempts = match guess {
            Guess::WrongTwice(_) => 2,
            _ => 1,
        };
        let may_wait = |count| self.model.may_wait_for(count, attempts);
        self.model.is_troubled |= counts(user, client).into_iter().any(may_wait);

        let mut replies = Vec::new();
        if let Guess::WrongTwice(seed) = guess {
            let send = |player: &mut Self, _| player.send_password(user, client, guess);
            for exchange in self.at_once(seed, send).await {
                replies.push(self.receive(exchange)?);
            }
        } else {
            let exchange = self.send_password(user, client, guess);
            let exchange = self.run(exchange).await?;
            replies.push(self.receive(exchange)?);
        }

        // The one that was refused came second.
        replies.sort_by_key(|reply| matches!(reply.outcome, Outcome::Refused(_)));
        replies
            .iter()
            .try_for_each(|reply| self.password_tried(user, client, guess, reply))
    }

    fn send_password(&mut self, user: User, client: u8, guess: Guess) -> InFlight<Exchange<()>> {
        let hold = self.world.hold.clone();
        self.send(
            BLANK,
            Route::Post,
            async move |session: SessionHandle, _| {
                let client = Client::new(Some([192, 0, 2, client].into()), None);
                let sessions = session.sessions().for_client(client);
                let session = sessions.open(Presented::nothing());

                let attempt = session.count_attempt(LIMIT, user).await?;
                hold.pass(Point::Handler).await;
                if guess == Guess::Right {
                    attempt.succeeded().await;
                }
                Ok::<_, SessionError>(())
            },
        )
    }

    fn password_tried(
        &mut self,
        user: User,
        client: u8,
        guess: Guess,
        reply: &Reply<()>,
    ) -> Checked {
        let is_calm = self.is_calm();
        let surely = Truth::from(is_calm).max(Truth::Maybe);
        // A client's count is skipped if it cannot be read.
        let is_kept = |count| match count {
            Count::Client(_) => surely,
            _ => Truth::Yes,
        };

        let counts = counts(user, client);
        let used_up = counts.map(|count| self.model.is_used_up(count).min(is_kept(count)));
        let is_due = used_up.into_iter().max().unwrap();
        let happens = reply.expect("a password", &[("rate-limited", is_due)])?;

        let mut fails = happens;
        if guess == Guess::Right {
            self.model.forgive((user, client), happens.min(surely));
            fails = happens.min(!surely);
        }
        for count in counts {
            let counted = fails.min(is_kept(count));
            self.model
                .add_guess(count, (user, client), counted, is_calm);
        }
        Ok(())
    }

    pub(super) async fn clear_attempts(&mut self, user: User) -> Checked {
        narrate!(self, "the attempts at {user} are cleared");
        let handler = async move |session: SessionHandle, _| {
            session.sessions().clear_attempts(LIMIT, user).await
        };
        let reply = self.request(BLANK, Route::Post, handler).await?;

        let happens = reply.expect("a reset of attempts", &[])?;
        self.model.clear_attempts(user, happens);
        Ok(())
    }
}
