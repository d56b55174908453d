//! Connects a site to messaging platforms and mailboxes: receives their messages and delivers the replies.

pub mod channels;
