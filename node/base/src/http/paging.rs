//! Reads the `limit` and `after` parameters of lists.

use crate::http::problem::Problem;

/// The default page size.
const LIMIT_DEFAULT: usize = 100;

/// The maximum page size.
pub const LIMIT_MAX: usize = 1_000;

/// Validates the requested page size.
/// # Errors
/// 400: the number is out of range.
pub fn limit(requested: Option<u32>) -> Result<usize, Problem> {
    match requested.map(|limit| limit as usize) {
        None => Ok(LIMIT_DEFAULT),
        Some(limit) if (1..=LIMIT_MAX).contains(&limit) => Ok(limit),
        Some(_) => Err(Problem::bad_request("limit must be 1 to 1000")),
    }
}

/// Parses an optional ID parameter, such as `after`.
/// # Errors
/// 400: it is not an id of this kind.
pub fn id_of<T: std::str::FromStr>(name: &str, requested: Option<&str>) -> Result<Option<T>, Problem> {
    requested
        .map(|text| text.parse().map_err(|_| Problem::bad_request(format!("{name} is not a valid ID"))))
        .transpose()
}

/// Removes the extra entry that was read to detect a next page. Returns true if there is one.
pub fn truncate_page<T>(page: &mut Vec<T>, limit: usize) -> bool {
    let more = page.len() > limit;
    page.truncate(limit);
    more
}
