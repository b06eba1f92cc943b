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
    let data = [id, |row| &row.data];
    let beginning = [id, |row| &row.beginning];
    let before = rows.iter().map(|row| row.before).min();

    // The values, in the order of the template.
    let mut statement = sqlx::query(AssertSqlSafe(names.text(&template(size))));
    statement = bind_lists(statement, &data);
    if size > 1 {
        statement = bind_lists(statement, &beginning);
        statement = bind_lists(statement, &[id]).bind(u64::try_from(rows.len())?);
    }
    statement = bind_lists(statement, &[id]);
    Ok(bind_lists(statement, &beginning).bind(before))
}

/// The text of the statement, with `size` values in each list.
fn template(size: usize) -> String {
    // `ELT(FIELD(id, ids), values)` picks the value that belongs to a row. The first 64 bytes of
    // the data differ after every change, so they show whether the caller's copy is current.
    let all = list(iter::repeat_n("?", size));
    let value = format!("ELT(FIELD(id, {all}), {all})");
    let is_current = format!("LEFT(data, 64) = {value}");

    let update = format!("UPDATE {{records}} FORCE INDEX (PRIMARY) SET data = {value}");
    let may_change =
        format!("id IN ({all}) AND {is_current} AND {{time}} < ? AND NOT {{read_only}}");
    if size == 1 {
        return format!("{update} WHERE {may_change}");
    }

    // The server says how many rows it changed, but not which. So it counts the current ones, and
    // changes none unless all are. MySQL lets an `UPDATE` read its own table only in a derived
    // one, and `sql_safe_updates` would refuse a join.
    //
    // The count comes first, and keeps outdated rows locked too. Otherwise the server would release
    // such a row, and come back for it while it holds a later one, which deadlocks.
    format!(
        "{update} WHERE (SELECT n FROM (
            SELECT SUM({is_current}) AS n FROM {{records}} FORCE INDEX (PRIMARY)
            WHERE id IN ({all}) FOR UPDATE
        ) AS locked) = ? AND {may_change}"
    )
}
