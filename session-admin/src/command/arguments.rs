//! The arguments of the command.

use std::collections::HashSet;

use clap::{ArgGroup, Args, Parser, Subcommand};
use session_core::store::SessionId;

use crate::request::{Author, Request, Target};

/// The number of sessions that a person is shown by default.
const SCREEN: u64 = 100;

/// Lists, counts, ends and exports the sessions of an application.
#[derive(Debug, Parser)]
#[command(name = "sessions", version, after_help = EXAMPLES)]
pub(super) struct Arguments {
    /// The store URL, or app:PATH for a running application [default: $SESSION_STORE, $DATABASE_URL
    /// or $REDIS_URL]
    #[arg(long, global = true, value_name = "URL")]
    pub(super) store: Option<String>,

    /// Prints JSON: one session per line, or an object with the result
    #[arg(long, global = true)]
    pub(super) json: bool,

    #[command(subcommand)]
    pub(super) action: Action,
}

const EXAMPLES: &str = "\
Examples:
  sessions list --user alice              list alice's sessions
  sessions end ID                         end one of them
  sessions end --user alice --reason 'lost phone'
  sessions count --json
  sessions export --user alice > alice.jsonl    one session per line

Stores:
  redis://:password@host/0, rediss://, redis-cluster://a,b, redis-sentinel://a,b/name
  postgres://user:password@host/database, with ?schema=NAME if the tables are not in public
  mysql://user:password@host/database
  sqlite:FILE
  app:PATH        an application's admin socket, for in-memory, cluster or encrypted stores
  If the URL has a password, set it in the environment: other users can see arguments.

Exit codes:
  0 success
  1 session, user or node not found
  2 refused: check the arguments, URL, credentials and certificates
  3 the store failed, or is not ready";

#[derive(Debug, Subcommand)]
pub(super) enum Action {
    /// Lists sessions, without their contents
    List {
        /// Lists only this user's sessions, newest sign-in first, each with its web views
        #[arg(long, value_name = "NAME")]
        user: Option<String>,
        /// Lists only signed-in sessions
        #[arg(long)]
        signed_in: bool,
        /// The maximum number of sessions to list, or 0 for all [default: 100; all with --json]
        #[arg(long, value_name = "NUMBER")]
        limit: Option<u64>,
    },
    /// Shows one session
    Show {
        /// The session id, as shown by `list`
        #[arg(value_parser = |text: &str| id(text, "list"))]
        id: SessionId,
        /// Also shows the session's contents, which may include personal data
        #[arg(long)]
        contents: bool,
    },
    /// Counts sessions
    Count {
        /// Counts only this user's sessions
        #[arg(long, value_name = "NAME")]
        user: Option<String>,
    },
    /// Ends sessions, signing their users out. Prompts for confirmation before ending more than one
    ///
    /// Takes effect on all application servers immediately. The application logs who did it and
    /// why.
    End(End),
    /// Exports sessions and their contents as JSON, for example for a data access request
    Export {
        /// Exports this user's sessions
        #[arg(long, value_name = "NAME", required_unless_present = "all")]
        user: Option<String>,
        /// Exports all sessions
        #[arg(long, conflicts_with = "user")]
        all: bool,
    },
    /// Says whether sessions can be served, and lists the problems
    ///
    /// With --store app:PATH, it explains that server's answer to /healthz. With the URL of a
    /// store, it checks the store from this machine.
    Health,
    /// Removes expired sessions now
    ///
    /// The application does this itself every minute, and notifies its observers of each expired
    /// session (for example, to track abandoned carts). Observers are not notified of sessions that
    /// this command removes.
    Purge,
    /// Creates the store's tables, or upgrades their schema for this release
    Migrate {
        /// Prints the SQL for PostgreSQL or MySQL instead of running it, for a database
        /// administrator
        #[arg(long)]
        print: bool,
    },
    /// Permanently removes a failed node from the cluster's member list
    ///
    /// Run it against any remaining node with --store app:PATH. That node notifies the others.
    Forget {
        /// The name of the failed node
        node: String,
    },
}

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("target").required(true).args(["ids", "user", "all"])))]
pub(super) struct End {
    /// The ids of the sessions to end, as shown by `list`
    #[arg(value_name = "ID", value_parser = |text: &str| id(text, "end"))]
    ids: Vec<SessionId>,
    /// Ends all of this user's sessions, and rejects any sign-in they have in progress
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
    /// Ends all sessions: signed-in ones first, then anonymous ones
    #[arg(long)]
    pub(super) all: bool,
    /// With --all: keeps anonymous sessions and the encryption key list
    #[arg(long, conflicts_with_all = ["ids", "user"])]
    spare_visitors: bool,
    /// Skips the confirmation prompt
    #[arg(long, short)]
    pub(super) yes: bool,
    /// The reason to record in the application's log. At most 200 characters, including NAME@HOST
    #[arg(long, value_name = "TEXT")]
    pub(super) reason: Option<String>,
    /// The operator's name to record in the application's log [default: the current user]
    #[arg(long, value_name = "NAME")]
    by: Option<String>,
}

/// Reads a session's id. Any other text is most likely a user's name, which `command` takes.
fn id(text: &str, command: &str) -> Result<SessionId, String> {
    text.parse().map_err(|error| {
        format!("{error}. To select a user's sessions, run: sessions {command} --user NAME")
    })
}

impl End {
    pub(super) fn target(&self) -> Target {
        match &self.user {
            Some(user) => Target::User(user.clone()),
            None if self.spare_visitors => Target::AllButVisitors,
            None if self.all => Target::Everybody,
            None => {
                // An id that is given twice is one session.
                let mut seen = HashSet::new();
                let distinct = self.ids.iter().filter(|id| seen.insert(*id));
                Target::These(distinct.copied().collect())
            }
        }
    }
}

impl Action {
    /// The number of sessions after which a list ends; `None` for no limit.
    pub(super) fn limit(&self, json: bool) -> Option<u64> {
        match self {
            Self::List { limit: Some(0), .. } => None,
            Self::List { limit: None, .. } => (!json).then_some(SCREEN),
            Self::List { limit, .. } => *limit,
            _ => None,
        }
    }

    /// The request; `None` for `migrate`, which needs no sessions.
    pub(super) fn request(&self, json: bool) -> Option<Request> {
        let limit = self
            .limit(json)
            .map(|limit| usize::try_from(limit).unwrap_or(usize::MAX));

        Some(match self {
            Self::List {
                user, signed_in, ..
            } => Request::List {
                user: user.clone(),
                signed_in: *signed_in,
                contents: false,
                limit,
            },
            Self::Export { user, .. } => Request::List {
                user: user.clone(),
                signed_in: false,
                contents: true,
                limit,
            },
            Self::Show { id, contents } => Request::Show {
                id: *id,
                contents: *contents,
            },
            Self::Forget { node } => Request::Forget { node: node.clone() },
            Self::Purge => Request::Purge,
            Self::Health => Request::Health,
            Self::Count { user } => Request::Count { user: user.clone() },
            Self::End(end) => Request::End {
                target: end.target(),
                author: Author::here(end.by.clone(), end.reason.clone()),
            },
            Self::Migrate { .. } => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_arguments_are_ones_that_clap_accepts() {
        use clap::CommandFactory;
        Arguments::command().debug_assert();
    }
}
