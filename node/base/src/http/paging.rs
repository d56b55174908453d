//! Reads the `limit` and `after` parameters of lists.

use crate::http::problem::Problem;

/// Entries of a page unless the caller asks for another number.
const LIMIT_DEFAULT: usize = 100;

/// Most entries of one page.
pub const LIMIT_MAX: usize = 1_000;

/// Checks how many entries the caller wants on a page.
/// # Errors
/// 400: the number is out of range.
pub fn limit(asked: Option<u32>) -> Result<usize, Problem> {
    match asked.map(|limit| limit as usize) {
        None => Ok(LIMIT_DEFAULT),
        Some(limit) if (1..=LIMIT_MAX).contains(&limit) => Ok(limit),
        Some(_) => Err(Problem::bad_request("limit must be 1 to 1000")),
    }
}

/// Reads the id after which a page begins.
/// # Errors
/// 400: it is not an id of this kind.
pub fn id_of<T: std::str::FromStr>(name: &str, asked: Option<&str>) -> Result<Option<T>, Problem> {
    asked.map(|text| text.parse().map_err(|_| Problem::bad_request(format!("{name} is not a valid ID")))).transpose()
}

/// Removes the extra entry that was read to see whether there are more; true if there are.
pub fn cut<T>(page: &mut Vec<T>, limit: usize) -> bool {
    let more = page.len() > limit;
    page.truncate(limit);
    more
}
