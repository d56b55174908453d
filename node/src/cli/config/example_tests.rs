//! Generates the packaged example configuration file from the flags, and checks that the committed copy is current.

use super::ConfigFile;
use super::keys::{Key, Kind};
use std::path::Path;

const EXAMPLE: &str = "../docker/everdesk.toml";
/// Setting this variable to `new` makes the test rewrite the example.
const SWITCH: &str = "EVERDESK_GOLDEN";
const COLUMNS_MAX: usize = 100;
const HEADER: &str = "\
# Everdesk configuration file. A single node needs no changes.
#
# Each key is a flag of `everdesk start`. To set one, remove the # in front of it.
# Values in capital letters are placeholders; the others are the defaults.
# Flags and EVERDESK_ environment variables take precedence over this file. The systemd unit and
# the container image set the data directory with a variable, and the image also sets `listen`.
#
# To check this file, run: everdesk config check --config FILE
# Changes take effect when the node restarts.
";

#[test]
fn example_config_file_matches_the_flags() {
    let expected = example();
    if std::env::var(SWITCH).is_ok_and(|value| value == "new") {
        std::fs::write(EXAMPLE, &expected).unwrap();
    }
    let is_current = std::fs::read_to_string(EXAMPLE).unwrap() == expected;
    assert!(is_current, "docker/everdesk.toml is out of date: run `{SWITCH}=new make test ARGS=example_config`");
    assert!(ConfigFile::read(Path::new(EXAMPLE)).unwrap().entries.is_empty(), "the example must change nothing");
}

#[test]
fn example_config_defaults_are_valid_when_uncommented() {
    let keys = Key::all();
    let lines: Vec<String> = keys.iter().filter(|key| !defaults(key).is_empty()).map(setting).collect();
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, lines.join("\n")).unwrap();
    assert!(lines.len() > 10, "{lines:?}");
    assert_eq!(ConfigFile::read(file.path()).unwrap().entries.len(), lines.len());
}

/// The keys under their help headings, in the order of `--help`.
fn example() -> String {
    let keys: Vec<Key> = Key::all().into_iter().filter(|key| !key.arg.is_hide_set()).collect();
    let (mut text, mut headings) = (HEADER.to_owned(), Vec::new());
    for heading in keys.iter().map(|key| key.arg.get_help_heading()) {
        if headings.contains(&heading) {
            continue;
        }
        headings.push(heading);
        text.push_str(&format!("\n# --- {} ---\n", heading.unwrap_or("Options")));
        for key in keys.iter().filter(|key| key.arg.get_help_heading() == heading) {
            text.push_str(&format!("\n{}\n#{}\n", comment(key), setting(key)));
        }
    }
    text
}

fn comment(key: &Key) -> String {
    let mut help = format!("{}.", key.arg.get_help().expect("every flag has a doc comment"));
    let choices: Vec<String> = key.arg.get_possible_values().iter().map(|value| value.get_name().to_owned()).collect();
    if key.kind() == Kind::Text && !choices.is_empty() {
        help.push_str(&format!(" Values: {}.", choices.join(", ")));
    }
    let mut lines = vec!["#".to_owned()];
    for word in help.split_whitespace() {
        match lines.last_mut().filter(|line| line.len() + word.len() < COLUMNS_MAX) {
            Some(line) => line.push_str(&format!(" {word}")),
            None => lines.push(format!("# {word}")),
        }
    }
    lines.join("\n")
}

fn setting(key: &Key) -> String {
    let mut values = defaults(key);
    if values.is_empty() {
        let name = key.arg.get_value_names().and_then(<[_]>::first).expect("clap's derive names every value");
        values.push(if key.kind() == Kind::Number { "NUMBER".to_owned() } else { name.to_string() });
    }
    format!("{} = {}", key.name, key.format(&values))
}

fn defaults(key: &Key) -> Vec<String> {
    if !key.arg.get_action().takes_values() {
        return vec!["false".to_owned()];
    }
    key.arg.get_default_values().iter().map(|value| value.to_string_lossy().into_owned()).collect()
}
