//! The conditional `UPDATE` for a batch of edits, which changes all of its rows or none.

use std::iter;

use session_core::store::database::{Failure, Swap};
use sqlx::mysql::MySqlArguments;
use sqlx::query::Query;
use sqlx::{AssertSqlSafe, MySql};

use crate::sql::database::list;
use crate::sql::names::Names;

type Statement = Query<'static, MySql, MySqlArguments>;

/// Returns the statement, with its values bound.
pub(super) fn statement(names: &Names, rows: &[Swap]) -> Result<Statement, Failure> {
    // The lists are padded with `NULL`, so that the server has to keep few prepared statements.
    let size = rows.len().next_power_of_two();
    let bind_lists = |mut statement: Statement, columns: &[fn(&Swap) -> &[u8]]| {
        for column in columns {
            for at in 0..size {
                statement = statement.bind(rows.get(at).map(column));
            }
        }
        statement
    };

    let id: fn(&Swap) -> &[u8] = |row| &row.id;
    let new_data = [id, |row| &row.data];
    let is_current = [id, id, |row| &row.beginning];
    let before = rows.iter().map(|row| row.before).min();

    let mut statement = sqlx::query(AssertSqlSafe(names.text(&template(size))));
    statement = bind_lists(statement, &new_data).bind(before);
    statement = bind_lists(statement, &is_current);
    if size > 1 {
        statement = bind_lists(statement, &is_current).bind(u64::try_from(rows.len())?);
    }
    Ok(statement)
}

/// The text of the statement, with `size` values in each list.
fn template(size: usize) -> String {
    // `ELT(FIELD(id, ids), values)` picks the value that belongs to a row. The first 64 bytes of
    // the data differ after every change, so they show whether the caller's copy is current.
    let all = list(iter::repeat_n("?", size));
    let value = format!("ELT(FIELD(id, {all}), {all})");
    let is_current = format!("id IN ({all}) AND LEFT(data, 64) = {value}");

    let update = format!(
        "UPDATE {{records}} FORCE INDEX (PRIMARY) SET data = {value}
        WHERE {{time}} < ? AND NOT {{read_only}} AND {is_current}"
    );
    if size == 1 {
        return update;
    }

    // The server says how many rows it changed, but not which. So it first locks and counts the
    // current ones, and changes none unless all are. MySQL lets an `UPDATE` read its own table
    // only in a derived one, and `sql_safe_updates` would refuse a join.
    format!(
        "{update} AND (SELECT n FROM (
            SELECT COUNT(*) AS n FROM {{records}} FORCE INDEX (PRIMARY)
            WHERE {is_current} FOR UPDATE
        ) AS locked) = ?"
    )
}
