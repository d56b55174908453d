//! The body and seeds of the fuzz target `imap_response`.
//! Invariant: the server's responses come from memory, so nothing connects or waits.

use super::{IDLE_TIME, Inbox, LISTED_MAX};
use channels::email::oauth::Login;
use std::io::Cursor;

/// Reads the bytes as the server's responses to each command, and as an email inside a valid response.
/// # Panics
/// A result exceeds its limit, a folder's name is unsafe in a command, or the email is changed.
pub fn run(bytes: &[u8]) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
    runtime.expect("a runtime without I/O can be built").block_on(Box::pin(run_commands(bytes)));
}

async fn run_commands(bytes: &[u8]) {
    let login = Login { user: "desk@shop.example".to_owned(), secret: "token".to_owned(), is_token: true };
    let _ = inbox(bytes).sign_in(&login).await;
    let _ = inbox(bytes).idle(IDLE_TIME).await;
    let _ = inbox(bytes).append(b"Subject: Hi\r\n\r\n").await;
    let _ = inbox(bytes).fetch(7, "", 1_000).await;
    assert!(inbox(bytes).list("UID FETCH 7:*").await.unwrap_or_default().len() <= LISTED_MAX);
    assert!(inbox(bytes).headers(&[7]).await.unwrap_or_default().iter().all(|header| header.uid == 7));
    let folders = inbox(bytes).folders().await.unwrap_or_default();
    assert!(folders.sent.iter().chain(&folders.junk).all(|name| !name.contains(['"', '\\', '\r', '\n'])));

    let start = format!("* 1 FETCH (UID 7 BODY[] {{{}}}\r\n", bytes.len());
    let response = [start.as_bytes(), bytes, b")\r\na1 OK\r\n"].concat();
    let email = Ok((!bytes.trim_ascii().is_empty()).then(|| bytes.to_vec()));
    assert_eq!(inbox(&response).fetch(7, "", bytes.len()).await, email, "an email is never read as a response");
}

/// An inbox whose server sends these bytes, whatever it is asked.
pub(super) fn inbox(responses: &[u8]) -> Inbox {
    let stream = tokio::io::join(Cursor::new(responses.to_vec()), tokio::io::sink());
    Inbox { count: 1, ..Inbox::over(Box::new(stream)) }
}

pub fn seeds() -> Vec<Vec<u8>> {
    let seeds: [&[u8]; 7] = [
        b"+ \r\na1 OK\r\n* ID (\"name\" \"x\")\r\na2 OK\r\n* CAPABILITY IMAP4rev1 IDLE\r\na3 OK\r\n\
          * 2 EXISTS\r\n* OK [UIDVALIDITY 9] Valid\r\na4 OK [READ-ONLY]\r\n",
        b"+ idling\r\n* OK Still here\r\n* 1 EXPUNGE\r\n* 1 EXISTS\r\na1 OK\r\n",
        b"* 1 FETCH (UID 7 RFC822.SIZE 44 INTERNALDATE \" 2-Jan-1970 08:00:00 +0800\")\r\na1 OK\r\n",
        b"* 1 FETCH (UID 7 FLAGS (\\Seen \\Answered) BODY[HEADER] {8}\r\nA: b\r\n\r\n)\r\na1 OK\r\n",
        b"* LIST (\\Sent) \".\" \"INBOX.Sent\"\r\n* LIST (\\Junk) \"/\" {4}\r\nSpam\r\na1 OK\r\n",
        b"* BYE [ALERT] Closing\r\na1 NO [AUTHENTICATIONFAILED] Invalid credentials\r\n",
        // `imap_proto` panics on this value, which is not UTF-8.
        b"* METADATA \"\" (/private/comment {1}\r\n\xff)\r\na1 OK\r\n",
    ];
    seeds.map(<[u8]>::to_vec).into()
}
