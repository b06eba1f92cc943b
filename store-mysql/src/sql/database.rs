//! The verbs of a store in a database.
//!
//! What comes from outside is bound to a statement. Numbers and ids are written into it, so that several statements travel
//! together.
//!
//! The other methods of `Tables` are in `count` and `crate::feed`.

use std::error::Error as _;
use std::iter;

use session_core::store::database::{Database, Failure, Overtaken, Row, Select, Swap, Transaction};
use session_core::store::feed::FeedItem;
use session_core::store::{Shard, StoreError, Timestamp};
use sqlx::mysql::MySqlRow;
use sqlx::{AssertSqlSafe, Decode, Execute, Executor as _, MySql, Row as _, Type};

use crate::error::{TAKES_NO_WRITES, failure, is_stale, number};
use crate::sql::connections::{Connections, Lent};
use crate::sql::names::Names;

/// The tables, and connections to their server.
#[derive(Clone, Debug)]
pub(crate) struct Tables {
    pub(crate) connections: Connections,
    pub(crate) names: Names,
}

/// A connection for one call. If the call is given up before the server has answered, or in the middle of a transaction, the
/// connection is closed: the next caller would find itself in that transaction.
pub(crate) struct Work {
    /// `None` only while this is dropped.
    connection: Option<Lent>,
    names: Names,
    is_answered: bool,
    in_transaction: bool,
    /// The statements that begin the transaction. They travel with the first ones that read.
    beginning: Option<String>,
    /// The time after the wait for the locks.
    now: Option<Timestamp>,
}

impl Tables {
    pub(crate) async fn work(&self) -> Result<Work, Failure> {
        Ok(Work {
            connection: Some(self.connections.lend().await?),
            names: self.names.clone(),
            is_answered: true,
            in_transaction: false,
            beginning: None,
            now: None,
        })
    }
}

impl Database for Tables {
    type Transaction = Work;

    async fn begin(&self, shards: &[Shard]) -> Result<Work, Failure> {
        let mut work = self.work().await?;
        if !shards.is_empty() {
            let shards = list(shards.iter().map(|shard| shard.number().to_string()));
            work.in_transaction = true;
            work.beginning = Some(format!(
                "START TRANSACTION; SELECT COUNT(*) FROM {{shards}} WHERE shard IN ({shards}) FOR UPDATE"
            ));
        }
        Ok(work)
    }

    async fn find(&self, ids: Vec<[u8; 16]>) -> Result<(Timestamp, Vec<Row>), Failure> {
        let find = format!("{TIME}; {}", by_ids(&ids));
        loop {
            let mut work = self.work().await?;
            let found = work.run_first(&find).await;
            let found = found.and_then(|rows| Ok((work.time(rows.first())?, rows)));
            match found {
                Ok((now, rows)) => {
                    return Ok((now, rows.iter().skip(1).map(row).collect::<Result<_, _>>()?));
                }
                Err(failure) if failure.is::<Overtaken>() => {}
                Err(failure) => return Err(failure),
            }
        }
    }

    async fn swap(&self, rows: &[Swap]) -> Result<bool, Failure> {
        // Nothing was sent if there is no connection, and the transaction will say why.
        let mut work = self.work().await.map_err(|_| Overtaken)?;
        let size = rows.len().next_power_of_two();
        let all = list(iter::repeat_n("?", size));
        let swap = format!(
            "UPDATE {{records}} FORCE INDEX (PRIMARY) SET data = ELT(FIELD(id, {all}), {all})
            WHERE id IN ({all}) AND LEFT(data, 64) = ELT(FIELD(id, {all}), {all}) AND {{time}} < ? AND NOT @@read_only"
        );
        let mut swap = sqlx::query(AssertSqlSafe(self.names.text(&swap)));
        let id: fn(&Swap) -> &[u8] = |it| &it.id;
        for column in [id, |it| &it.data, id, id, |it| &it.beginning] {
            // Filled up with `NULL`, for the same reason as in `write`.
            swap = (0..size).fold(swap, |swap, at| swap.bind(rows.get(at).map(column)));
        }
        let swap = swap.bind(rows.iter().map(|it| it.before).min());
        // The server says how many rows it changed, but not which. So several are changed in a transaction.
        work.in_transaction = rows.len() > 1;
        if work.in_transaction {
            work.run("START TRANSACTION").await.map_err(|_| Overtaken)?;
        }
        work.is_answered = false;
        let lent = work.connection.as_mut().ok_or(Overtaken)?;
        let done = swap.execute(lent.connection()).await;
        let done = done.map_err(|error| match number(&error) {
            // A new connection may lead to the server that has taken over.
            Some(number) if TAKES_NO_WRITES.contains(&number) => Overtaken.into(),
            // Without its commit, a transaction has no effect.
            _ if work.in_transaction => Overtaken.into(),
            _ => failure(error),
        })?;
        work.is_answered = true;
        let is_whole = done.rows_affected() == u64::try_from(rows.len())?;
        match is_whole {
            true => work.end("COMMIT").await?,
            // If this fails, the connection is closed, which has the same effect.
            false => work.end("ROLLBACK").await.map_err(|_| Overtaken)?,
        }
        Ok(is_whole)
    }
}

impl Transaction for Work {
    async fn read(&mut self, rows: &Select) -> Result<Vec<Row>, Failure> {
        let rows = match rows {
            // The lock on the shard does not keep `swap` out.
            Select::Ids(ids) if self.in_transaction => self.run(&(by_ids(ids) + LOCKED)).await?,
            Select::Ids(ids) => self.run(&by_ids(ids)).await?,
            Select::Subject(subject) => {
                self.begun().await?;
                // A summary needs no more of the data.
                let query = "SELECT id, subject, expires_at, LEFT(data, 16384) FROM {records} WHERE subject = ?";
                let query = sqlx::query(AssertSqlSafe(self.names.text(query)));
                self.send(query.bind(subject.as_bytes())).await?
            }
            Select::Expired { now, limit } => {
                let query =
                    format!("{SELECT} WHERE expires_at <= {now} ORDER BY expires_at LIMIT {limit}");
                self.run(&query).await?
            }
            Select::After { id, limit } => {
                let id = hex(id.as_ref().map_or(&[], |id| id));
                let query = format!("{SELECT} WHERE id > {id} ORDER BY id LIMIT {limit}");
                self.run(&query).await?
            }
        };
        rows.iter().map(row).collect()
    }

    async fn write(&mut self, rows: &[Row]) -> Result<(), Failure> {
        // Rows are repeated to fill the batch up to one of a few sizes. The server keeps a statement for each size on each connection, and
        // `max_prepared_stmt_count` limits them for all of its clients together.
        let size = batch_size(rows.len());
        let write = format!(
            "INSERT INTO {{records}} (id, subject, expires_at, data) VALUES {}
            ON DUPLICATE KEY UPDATE subject = VALUES(subject), expires_at = VALUES(expires_at), data = VALUES(data)",
            list(iter::repeat_n("(?, ?, ?, ?)", size))
        );
        let mut write = sqlx::query(AssertSqlSafe(self.names.text(&write)));
        for row in rows.iter().cycle().take(size) {
            let subject = row.subject.as_deref().map(str::as_bytes);
            write = write.bind(&row.id[..]).bind(subject);
            write = write.bind(row.expires_at).bind(&row.data);
        }
        self.send(write).await.map(drop)
    }

    async fn remove(&mut self, ids: &[[u8; 16]]) -> Result<(), Failure> {
        let ids = list(ids.iter().map(|id| hex(id)));
        let remove = format!("DELETE FROM {{records}} WHERE id IN ({ids})");
        self.run(&remove).await.map(drop)
    }

    async fn commit(self) -> Result<(), Failure> {
        self.end("COMMIT").await
    }

    async fn now(&mut self) -> Result<Timestamp, Failure> {
        self.begun().await?;
        if let Some(now) = self.now {
            return Ok(now);
        }
        let rows = self.run(TIME).await?;
        self.time(rows.first())
    }

    async fn publish(&mut self, news: &[FeedItem]) -> Result<(), Failure> {
        let news = news.iter().filter_map(|item| match item {
            FeedItem::Ended(id) => Some(format!("({{time}}, {}, 1)", hex(id.as_bytes()))),
            FeedItem::Renewed(id) => Some(format!("({{time}}, {}, 0)", hex(id.as_bytes()))),
            _ => None,
        });
        let insert = format!("INSERT IGNORE INTO {{news}} VALUES {}", list(news));
        self.run(&insert).await.map(drop)
    }
}

impl Work {
    /// Runs statements that hold nothing from outside but numbers and ids. Returns the rows of all of them.
    pub(crate) async fn run(&mut self, statements: &str) -> Result<Vec<MySqlRow>, Failure> {
        let Some(beginning) = self.beginning.take() else {
            return self.send_text(statements).await;
        };
        // The time comes last, after every wait for a lock. The first row is the answer to the locks on the shards.
        let all = format!("{beginning}; {statements}; {TIME}");
        let mut rows = self.run_first(&all).await?;
        self.now = Some(self.time(rows.pop().as_ref())?);
        Ok(rows.into_iter().skip(1).collect())
    }

    /// Begins the transaction, unless it has begun.
    async fn begun(&mut self) -> Result<(), Failure> {
        match self.beginning {
            Some(_) => self.run("DO 0").await.map(drop),
            None => Ok(()),
        }
    }

    /// Ends the transaction with this statement, if there is one.
    async fn end(mut self, statement: &str) -> Result<(), Failure> {
        if self.in_transaction {
            self.run(statement).await?;
            self.in_transaction = false;
        }
        Ok(())
    }

    async fn send_text(&mut self, statements: &str) -> Result<Vec<MySqlRow>, Failure> {
        let statements = AssertSqlSafe(self.names.text(statements));
        self.send(sqlx::raw_sql(statements)).await
    }

    /// Reads the answer to [`TIME`]. If another server has taken over since this connection was opened, it is closed.
    pub(crate) fn time(&mut self, row: Option<&MySqlRow>) -> Result<Timestamp, Failure> {
        let row = row.ok_or("the server did not return the time")?;
        if get::<Option<i64>>(row, 1)? == Some(1) {
            self.is_answered = false;
            return Err(Overtaken.into());
        }
        Ok(Timestamp::from_millis(get::<i64>(row, 0)?.try_into()?))
    }

    /// Runs the first statements on a connection. If it is an old one that the server has closed, or that has lost its rights,
    /// another one may succeed.
    async fn run_first(&mut self, statements: &str) -> Result<Vec<MySqlRow>, Failure> {
        let is_new = self.connection.as_ref().is_some_and(Lent::is_new);
        let rows = self.send_text(statements).await;
        rows.map_err(|failure| match failure.downcast_ref::<StoreError>() {
            Some(error) if !is_new && error.source().is_some_and(is_stale) => {
                self.is_answered = false;
                Overtaken.into()
            }
            _ => failure,
        })
    }

    async fn send<'q>(
        &mut self,
        statement: impl Execute<'q, MySql> + 'q,
    ) -> Result<Vec<MySqlRow>, Failure> {
        self.is_answered = false;
        let lent = self.connection.as_mut().ok_or("the connection is closed")?;
        let rows = lent.connection().fetch_all(statement).await;
        // After any other error, nobody knows what else will arrive.
        self.is_answered = matches!(rows, Ok(_) | Err(sqlx::Error::Database(_)));
        rows.map_err(failure)
    }
}

impl Drop for Work {
    fn drop(&mut self) {
        let is_free = self.is_answered && !self.in_transaction;
        if let Some(connection) = self.connection.take().filter(|_| is_free) {
            connection.keep();
        }
    }
}

/// Asks for the time, and whether the server has become read-only: after a planned fail-over the old one still answers.
pub(crate) const TIME: &str = "SELECT {time}, @@read_only AND NOT @was_read_only";
const SELECT: &str = "SELECT id, subject, expires_at, data FROM {records}";
const LOCKED: &str = " FOR UPDATE";

fn by_ids(ids: &[[u8; 16]]) -> String {
    let ids = list(ids.iter().map(|id| hex(id)));
    // The server would rather read all of a small table, and wait for the rows of other shards.
    format!("{SELECT} FORCE INDEX (PRIMARY) WHERE id IN ({ids})")
}

/// The next power of two, three quarters of it, or the next multiple of eight: whichever is smallest.
fn batch_size(rows: usize) -> usize {
    let power = rows.next_power_of_two();
    let less = power / 4 * 3;
    let size = if rows <= less { less } else { power };
    size.min(rows.next_multiple_of(8))
}

fn list(items: impl IntoIterator<Item = impl Into<String>>) -> String {
    let items: Vec<String> = items.into_iter().map(Into::into).collect();
    items.join(", ")
}

/// Bytes as a literal of SQL.
pub(crate) fn hex(bytes: &[u8]) -> String {
    let digits = bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]);
    // Every call needs some, and this is faster than `format!`.
    let digits = digits.map(|digit| char::from_digit(digit.into(), 16).unwrap_or('0'));
    ["x'", &digits.collect::<String>(), "'"].concat()
}

fn row(row: &MySqlRow) -> Result<Row, Failure> {
    let subject: Option<Vec<u8>> = get(row, 1)?;
    Ok(Row {
        id: get::<&[u8]>(row, 0)?.try_into()?,
        subject: subject.map(String::from_utf8).transpose()?,
        expires_at: get(row, 2)?,
        data: get(row, 3)?,
    })
}

pub(crate) fn get<'r, T>(row: &'r MySqlRow, index: usize) -> Result<T, Failure>
where
    T: Decode<'r, MySql> + Type<MySql>,
{
    row.try_get(index).map_err(failure)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batches_have_few_sizes_and_at_most_half_as_many_rows_again() {
        let sizes: std::collections::BTreeSet<_> = (1..=64).map(batch_size).collect();
        assert_eq!(
            sizes.into_iter().collect::<Vec<_>>(),
            [1, 2, 3, 4, 6, 8, 12, 16, 24, 32, 40, 48, 56, 64]
        );
        assert!((1..=64).all(|rows| (2 * rows..=3 * rows).contains(&(2 * batch_size(rows)))));
    }
}
