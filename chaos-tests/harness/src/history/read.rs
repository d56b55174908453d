//! Reads the history of a run from its file.
//! Invariant: line `i` of the file is record `i`, counted from 1. No line is skipped, so the line numbers in a verdict
//! match the file.

use std::fmt;
use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::path::Path;

use crate::history::Record;

/// Why a file could not be read.
#[derive(Debug)]
pub enum ReadError {
    /// The file is missing or unreadable.
    File(io::Error),
    /// This line (counted from 1) is invalid. The run did not write it, or another version of this crate did.
    Line { number: usize, error: serde_json::Error },
}

impl fmt::Display for ReadError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ReadError::File(error) => write!(f, "history: {error}"),
            ReadError::Line { number, error } => write!(f, "history, line {number}: {error}"),
        }
    }
}

impl std::error::Error for ReadError {}

/// Reads a whole file.
/// # Errors
/// The file cannot be read, or a line is not a record.
pub fn from_path(path: &Path) -> Result<Vec<Record>, ReadError> {
    from_lines(BufReader::new(File::open(path).map_err(ReadError::File)?))
}

/// Reads one record per line.
/// # Errors
/// The input cannot be read, or a line is not a record.
pub fn from_lines(lines: impl BufRead) -> Result<Vec<Record>, ReadError> {
    let parse = |(line, number): (io::Result<String>, usize)| {
        let line = line.map_err(ReadError::File)?;
        serde_json::from_str(&line).map_err(|error| ReadError::Line { number, error })
    };
    lines.lines().zip(1..).map(parse).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_names_the_line() {
        let text = "{\"t\":1,\"k\":\"ready\",\"since\":1}\n{\"t\":2,\"k\":\"redy\",\"since\":1}\n";
        let error = from_lines(text.as_bytes()).expect_err("the second line is misspelt");
        assert!(error.to_string().starts_with("history, line 2: "), "{error}");
    }

    #[test]
    fn a_blank_line_is_an_error_because_numbers_would_shift() {
        let error = from_lines("\n".as_bytes()).expect_err("a blank line is not a record");
        assert!(matches!(error, ReadError::Line { number: 1, .. }));
    }
}
