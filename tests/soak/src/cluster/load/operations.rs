//! The operations, and the choice of a node for each.

use std::time::Duration;

use futures_util::future::join_all;
use session_core::store::{SessionId, Shard, Sharding};

use super::{CLOCK_ERROR, LIMIT, Load, SAVED, is_limited};
use crate::cluster::metrics::Sort;
use crate::cluster::moment::now;
use crate::cluster::pool::Held;
use crate::cluster::protocol::{Request, Response, SECRET};
use crate::event::Event;

impl Load {
    /// The operations, as often as an application makes them: a quarter makes sessions, a third
    /// changes one entry. `None` if there was nothing to do.
    pub(super) async fn operate(&self) -> Option<()> {
        let turn = self.dice.lock().rng.usize(0..1000);
        match turn {
            0..250 => {
                self.make(None).await;
                Some(())
            }
            250..600 => self.write(false).await,
            600..700 => self.write(true).await,
            700..750 => self.end().await,
            750..770 => self.renew().await,
            770..775 => self.revoke().await,
            775..950 => self.look(false).await,
            _ => self.look(true).await,
        }
    }

    /// Waits until `node` has acknowledged some new sessions that outlive the run.
    pub(crate) async fn create_on(&self, node: usize) -> Result<(), String> {
        // Otherwise the load would take each permit for the node as soon as it is free.
        self.turn_off().await;
        // The load may end one or two of them later.
        let creating = join_all((0..10).map(|_| async {
            while !self.make(Some(node)).await {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        }));
        let created = tokio::time::timeout(Duration::from_mins(1), creating).await;
        self.turn_on();
        created
            .map(drop)
            .map_err(|_| format!("node {node} creates no sessions"))
    }

    /// Creates a session, and returns whether that was acknowledged. One that is made `on` a given
    /// node is anonymous, and outlives the run.
    async fn make(&self, on: Option<usize>) -> bool {
        let (id, node, subject, secret, seconds) = {
            let dice = &mut *self.dice.lock();
            let subject = (on.is_none() && dice.rng.bool()).then(|| dice.subject());
            let shard = match &subject {
                Some(subject) => Sharding::default().shard_of(subject),
                None => Shard::random(),
            };
            // A quarter lives longer than any run.
            let seconds = match on.is_some() || dice.rng.usize(0..4) == 0 {
                true => 48 * 3600,
                false => dice.rng.u64(60..240),
            };
            let id = SessionId::generate(shard);
            let node = on.unwrap_or_else(|| self.node(dice, id));
            (id, node, subject, dice.rng.u64(..), seconds)
        };
        let limit = subject.as_ref().filter(|it| is_limited(it)).map(|_| LIMIT);
        let life = seconds * 1000;
        let request = match subject.clone() {
            None => Request::Create { id, secret, life },
            Some(subject) => Request::SignIn {
                id,
                subject,
                secret,
                life,
                limit,
            },
        };
        let (call, reply) = self.call(Sort::Write, node, request).await;
        if let (Some(subject), Some(_)) = (subject.clone(), limit) {
            let begun = call.begun;
            self.note(&call, &reply, |_| Event::Evicted { subject, begun });
        }
        self.note(&call, &reply, |span| Event::Began {
            id,
            subject: subject.clone(),
            span,
            ticket_at: None,
            life: Some(life),
        });
        if let Ok(Response::Live(_)) = &reply {
            let entries = vec![(SECRET.to_owned(), secret)];
            self.wrote(&call, &reply, id, entries);
            self.saw(&call, &reply, id);
            self.pool.lock().add(Held {
                id,
                subject,
                secret,
                lives_until: now() + Duration::from_secs(seconds) - CLOCK_ERROR,
            });
        }
        matches!(reply, Ok(Response::Live(_)))
    }

    async fn write(&self, is_save: bool) -> Option<()> {
        let (held, node, number, padding) = {
            let dice = &mut *self.dice.lock();
            let held = self.pool.lock().take(&mut dice.rng)?;
            let node = self.node(dice, held.id);
            dice.next_number += 1;
            let padding = match dice.rng.usize(0..100) {
                0 => 4096,
                _ => 40,
            };
            (held, node, dice.next_number, padding)
        };
        let entries = match is_save {
            true => SAVED.map(|name| (name.to_owned(), number)).to_vec(),
            false => vec![(format!("n{node}"), number)],
        };
        let request = Request::Write {
            id: held.id,
            entries: entries.clone(),
            padding,
        };
        let (call, reply) = self.call(Sort::Write, node, request).await;
        self.wrote(&call, &reply, held.id, entries);
        self.give_back(held, &call, &reply);
        Some(())
    }

    async fn renew(&self) -> Option<()> {
        let (mut held, node, issue) = {
            let dice = &mut *self.dice.lock();
            let held = self.pool.lock().take(&mut dice.rng)?;
            let node = self.node(dice, held.id);
            (held, node, dice.rng.u64(..))
        };
        let request = Request::Renew {
            id: held.id,
            issue,
            replaces: held.secret,
        };
        let (call, reply) = self.call(Sort::Write, node, request).await;
        self.wrote(&call, &reply, held.id, vec![(SECRET.to_owned(), issue)]);
        if let Ok(Response::Wrote { .. }) = &reply {
            held.secret = issue;
        }
        self.give_back(held, &call, &reply);
        Some(())
    }

    /// Looks at a session, or touches it; one of eight times at one that is over.
    async fn look(&self, touches: bool) -> Option<()> {
        let (id, held, node) = {
            let dice = &mut *self.dice.lock();
            let mut pool = self.pool.lock();
            let over = match dice.rng.usize(0..8) {
                0 => pool.any_over(&mut dice.rng),
                _ => None,
            };
            match over {
                Some(id) => (id, None, self.any_node(dice)),
                None => {
                    let held = pool.take(&mut dice.rng)?;
                    let node = self.node(dice, held.id);
                    (held.id, Some(held), node)
                }
            }
        };
        let (sort, request) = match touches {
            true => (Sort::Touch, Request::Touch { id }),
            false => (Sort::Read, Request::Load { id }),
        };
        let (call, reply) = self.call(sort, node, request).await;
        match held {
            Some(held) => self.give_back(held, &call, &reply),
            None => self.saw(&call, &reply, id),
        }
        Some(())
    }

    /// Ends a session, maybe while somebody else writes to it.
    async fn end(&self) -> Option<()> {
        let (id, node) = {
            let dice = &mut *self.dice.lock();
            let held = self.pool.lock().any(&mut dice.rng)?;
            (held.id, self.any_node(dice))
        };
        let (call, reply) = self.call(Sort::End, node, Request::Delete { id }).await;
        self.saw(&call, &reply, id);
        let ids = vec![id];
        self.note(&call, &reply, |span| Event::Ended { ids, span });
        if let Ok(Response::Ended(_) | Response::Gone) = reply {
            self.pool.lock().end(id);
        }
        Some(())
    }

    /// Ends the sessions of somebody, or all but one. They sign in no more.
    async fn revoke(&self) -> Option<()> {
        let (node, subject, except) = {
            let dice = &mut *self.dice.lock();
            let held = self.pool.lock().any(&mut dice.rng)?;
            let subject = held.subject?;
            dice.subjects.retain(|other| *other != subject);
            let except = dice.rng.bool().then_some(held.id);
            (self.any_node(dice), subject, except)
        };
        let request = Request::Revoke {
            subject: subject.clone(),
            except,
        };
        let (call, reply) = self.call(Sort::End, node, request).await;
        let ids = match &reply {
            Ok(Response::Ended(ids)) => ids.clone(),
            _ => Vec::new(),
        };
        self.note(&call, &reply, |span| Event::Revoked {
            subject,
            except,
            ids,
            span,
        });
        Some(())
    }
}
