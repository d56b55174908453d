//! A leader's round of retention, with "Erase inactive customers" on.

use crate::shards::Shards;
use crate::site::{SITE, Site};
use channels::testing::ready;
use chat::retention::{ActivitySource, Candidate, Cutoffs, Keeper, confirm};
use chat::{ExpiryCheck, Reply};
use host::Host;
use proto::ids::SessionId;
use proto::log::command::{Command, Target};
use proto::model::directory::{DirectoryAnswer, DirectoryQuery};
use proto::model::expiry::ExpiryKind;
use week::{DAY_MS, RETENTION_MS};

impl Site {
    /// Returns the sessions whose customer details have expired.
    pub fn run_retention(&self) -> Vec<SessionId> {
        let now_ms = self.shards.now_ms();
        let before_ms = now_ms - RETENTION_MS;
        let cutoffs = Cutoffs { events: Some(before_ms), others: vec![(ExpiryKind::Customer, before_ms)] };
        let check = ExpiryCheck { cutoffs: &cutoffs.others, is_connected: false, now_ms, day_ms: DAY_MS };
        let closed = self.shards.collect(|shard, rows| {
            shard.find_sessions(rows, None, 10_000, |summary| !summary.is_open()).unwrap().sessions
        });
        let mut expired = Vec::new();
        for summary in closed {
            let session = summary.session;
            let (commands, kept_with) = self.shards.read(Target::Session(session), |shard, rows| {
                let mut commands = Vec::from_iter(cutoffs.erase_command(shard, rows, &summary)?);
                commands.extend(shard.expiry_commands(rows, session, check)?);
                Ok((commands, shard.kept_with(rows, session)?))
            });
            for command in commands {
                let Some(command) = ready(confirm(&self.shards, Candidate { command, kept_with })) else { continue };
                let is_expiry = matches!(command, Command::Expire { .. });
                if self.shards.apply(command) == Reply::Done && is_expiry {
                    expired.push(session);
                }
            }
        }
        self.shards.settle();
        expired
    }

    /// The values that [`Site::save_detail`] stored, and that any row still has.
    pub fn stored_details(&self) -> Vec<String> {
        self.shards.restart_all();
        self.shards.collect(|_, rows| {
            let mut found = Vec::new();
            for row in rows.values() {
                let text = String::from_utf8_lossy(row);
                found.extend(text.match_indices("detail").filter_map(|(at, _)| {
                    let length = text[at..].find('x')? + 1;
                    Some(text[at..at + length].to_owned())
                }));
            }
            found
        })
    }
}

impl ActivitySource for Shards {
    async fn query(&self, query: DirectoryQuery) -> Option<DirectoryAnswer> {
        Some(self.read(Target::Desk(SITE), |shard, rows| shard.query_directory(rows, SITE, &query)))
    }

    async fn last_activity_ms(&self, session: SessionId) -> Option<u64> {
        let now_ms = self.now_ms();
        Some(self.read(Target::Session(session), |shard, rows| shard.last_activity_ms(rows, session, now_ms)))
    }

    async fn keeper(&self, session: SessionId) -> Option<Keeper> {
        Some(self.read(Target::Session(session), |shard, rows| shard.keeper(rows, session)))
    }
}
