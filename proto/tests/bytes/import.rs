//! Samples for imports, which came with version 5.

use super::samples::{SESSION, SITE};
use proto::ids::{AgentId, AttachmentId, VisitorId};
use proto::log::command::{Command, Party};
use proto::model::desk::About;
use proto::model::directory::DirectoryChange;
use proto::model::import::{ImportChange, ImportEnd, ImportLink, ImportMailbox, ImportMessage, ImportPart};
use proto::model::thread::EmailHeaders;

pub fn command_samples() -> Vec<(&'static str, Command)> {
    let (visitor, details) = (VisitorId(7), vec![("name".to_owned(), "Mia".to_owned())]);
    let message = ImportMessage {
        cid: "m9".into(),
        at_ms: 1_700_000_000_000,
        from: Party::Visitor,
        is_note: false,
        text: "Hi".into(),
        attachments: vec![AttachmentId(3)],
        headers: Some(EmailHeaders::default()),
    };
    let mailbox = ImportMailbox {
        account: "help".into(),
        address: "help@shop.example".into(),
        contact: "mia@home.example".into(),
        parent: Some(SESSION),
        thread: "Parcel".into(),
        pins: vec![5],
        aliases: Vec::new(),
    };
    let end = ImportEnd {
        source: "crm".into(),
        labels: vec!["vip".into()],
        attributes: details.clone(),
        agent: Some(AgentId(4)),
        rating: Some((5, "quick".into())),
        reopen: true,
    };
    let part = ImportPart {
        visitor,
        about: About::default(),
        uploader: Party::System,
        messages: vec![message],
        mailbox: Some(mailbox),
        end: Some(end),
    };
    let link = ImportLink { thread: SESSION, parent: None, pins: vec![5], number: Some(42), number_max: 99 };
    let import = |change| Command::Import { session: SESSION, site: SITE, change: Box::new(change) };
    vec![
        ("import customer", import(ImportChange::Customer { visitor, details, is_verified: true })),
        ("import part", import(ImportChange::Part(Box::new(part)))),
        ("import link", Command::Directory { site: SITE, change: Box::new(DirectoryChange::Import(link)) }),
    ]
}
