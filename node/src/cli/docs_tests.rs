//! Checks that every `everdesk` command in the guides exists.

use super::full_command;
use std::path::Path;

const GUIDES: [&str; 19] = [
    "docs/guides/import.md",
    "README.md",
    "docs/OPERATIONS.md",
    "docs/ADMIN.md",
    "docs/operate/backup.md",
    "docs/operate/install.md",
    "docs/operate/upgrade.md",
    "docs/CONFIGURATION.md",
    "docs/MEASUREMENTS.md",
    "docs/operate/audit.md",
    "docs/reference/webhooks.md",
    "docs/operate/email.md",
    "docs/operate/archive.md",
    "docs/operate/https.md",
    "docs/operate/sign-in.md",
    "docs/guides/deploy.md",
    "docs/operate/proxies.md",
    "docs/operate/overload.md",
    "docs/reference/bots.md",
];

/// Splits an `everdesk` command in a line of a code block into words, up to a comment, pipe or redirection.
fn command_of(line: &str) -> Option<Vec<&str>> {
    let mut words = line.split_whitespace().skip_while(|word| *word != "everdesk").peekable();
    words.peek()?;
    let before = line.split("everdesk").next().unwrap_or_default().trim_end();
    let starts_command = before.is_empty() || before.ends_with(['|', '$']) || before.ends_with("sudo");
    let ends = |word: &&str| *word == "<" || word.starts_with(['#', '>', '|', '&', ';']);
    starts_command.then(|| words.take_while(|word| !ends(word)).collect())
}

#[test]
fn every_command_in_the_guides_parses() {
    let root = Path::new("..");
    let (mut checked, mut wrong) = (0, Vec::new());
    for guide in GUIDES {
        let text = std::fs::read_to_string(root.join(guide)).expect(guide);
        let mut in_block = false;
        for (line, number) in text.lines().zip(1..) {
            if line.trim_start().starts_with("```") {
                in_block = !in_block;
                continue;
            }
            // The guides shorten hashes.
            let line = line.replace("...", &"0".repeat(60));
            // In Postfix configuration, `everdesk` is a service name, not a command.
            let is_command = |words: &Vec<&str>| in_block && words.get(1) != Some(&"unix");
            let Some(words) = command_of(&line).filter(is_command) else { continue };
            checked += 1;
            if let Err(error) = full_command().try_get_matches_from(words) {
                wrong.push(format!("{guide}:{number}: {line}\n{error}"));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!(checked >= 30, "only {checked} commands were found");
}
