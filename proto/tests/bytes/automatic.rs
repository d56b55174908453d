//! Samples for the gate for automatic texts, which came with version 6.

use super::samples::{SESSION, SITE};
use proto::log::command::Command;
use proto::model::channel::ChannelChange;
use proto::model::directory::DirectoryChange;
use proto::model::email::AutomaticEmail;

pub fn command_samples() -> Vec<(&'static str, Command)> {
    let email = AutomaticEmail { address: 7, session: SESSION, number: 3, is_unverified: true };
    let change = Box::new(ChannelChange::AllowAcknowledgment { cid: "c1".into() });
    let number = Box::new(DirectoryChange::IssueNumber { session: SESSION, conversation: 2 });
    vec![
        ("count email", Command::Directory { site: SITE, change: Box::new(DirectoryChange::CountEmail(email)) }),
        ("allow acknowledgment", Command::Channel { session: SESSION, site: SITE, account: "shop".into(), change }),
        ("issue number", Command::Directory { site: SITE, change: number }),
    ]
}
