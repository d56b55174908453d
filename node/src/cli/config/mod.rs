//! Adds the settings of the configuration file to the command line, so that clap checks them like any other flag.
//! Invariant: a flag takes precedence over its variable, and a variable over the file.

mod check;
#[cfg(test)]
mod example_tests;
mod file;
#[cfg(test)]
mod file_tests;
mod keys;

pub use check::check;
pub use file::{ConfigFile, FileError};

use crate::startup::config::Config;
use clap::ArgMatches;
use clap::parser::ValueSource;
use std::ffi::OsString;
use std::path::PathBuf;

/// The ID of `--config`.
const FILE_ARG: &str = "config_file";
/// The commands that take the flags of a node.
const COMMANDS: [&[&str]; 2] = [&["start"], &["config", "check"]];

#[derive(Debug, clap::Subcommand)]
pub enum ConfigCommand {
    /// Check a node's configuration without starting it, and print each value with its source. Secrets are hidden.
    Check(Box<Config>),
}

/// Reads the file that `--config` names, and inserts a flag into `args` for each setting that is not overridden.
/// # Errors
/// The file cannot be read, or one of its settings is invalid, even if it is overridden.
pub fn apply(command: clap::Command, args: &mut Vec<OsString>) -> Result<Option<ConfigFile>, FileError> {
    // Ignore errors in this first pass, because a required flag may be in the file. The caller parses the merged
    // arguments and reports errors.
    let Ok(matches) = command.ignore_errors(true).try_get_matches_from(args.iter()) else { return Ok(None) };
    let Some((words, matches)) = node_flags(&matches) else { return Ok(None) };
    let Some(path) = matches.get_one::<PathBuf>(FILE_ARG) else { return Ok(None) };
    let mut file = ConfigFile::read(path)?;
    for entry in &mut file.entries {
        let source = matches.value_source(&entry.id);
        entry.is_overridden = source.is_some_and(|source| source != ValueSource::DefaultValue);
    }
    let flags = file.entries.iter().filter(|entry| !entry.is_overridden).flat_map(|entry| &entry.flags);
    // Insert the flags directly after the command's name. If they followed a trailing `--`, clap would quote them in an
    // error, including secrets.
    let rest = args.split_off(1 + words);
    args.extend(flags.map(OsString::from).chain(rest));
    Ok(Some(file))
}

/// Returns the number of words in the command's name and its flags, or `None` if the command does not take a node's
/// flags.
fn node_flags(matches: &ArgMatches) -> Option<(usize, &ArgMatches)> {
    COMMANDS.iter().find_map(|words| {
        let matches = words.iter().try_fold(matches, |matches, word| matches.subcommand_matches(word))?;
        Some((words.len(), matches))
    })
}
