//! Stores the cluster's ACME state, using compare-and-swap on its revision.
//! Invariant: only a writer that has seen the latest state can replace it.

use super::kinds::Kind;
use super::rows::AcmeRow;
use super::state::{MetaState, refused};
use proto::peer::MetaReply;

const STATE_BYTES_MAX: usize = 256 << 10;

impl MetaState {
    pub(super) fn put_acme(&mut self, row: AcmeRow) -> MetaReply {
        if self.acme.as_ref() == Some(&row) {
            return MetaReply::Done;
        }
        if row.revision.checked_sub(1) != Some(self.acme.as_ref().map_or(0, |stored| stored.revision)) {
            return refused("another node has changed the ACME state");
        }
        if row.state.0.len() > STATE_BYTES_MAX {
            return refused("the ACME state must be at most 256 KiB");
        }
        self.acme = Some(row);
        self.changed(Kind::Acme, &[]);
        MetaReply::Done
    }
}

#[cfg(test)]
mod tests {
    use super::super::kinds::is_backed_up;
    use super::super::state::tests::cluster;
    use super::*;
    use proto::log::command::{MetaCommand, SecretBytes};

    fn put(state: &mut MetaState, revision: u64, text: &str) -> bool {
        state.apply(1, MetaCommand::PutAcme { revision, state: SecretBytes(text.into()) }) == MetaReply::Done
    }

    #[test]
    fn a_deposed_leader_cannot_overwrite_the_acme_state() {
        let mut state = cluster();
        assert!(!put(&mut state, 0, "none") && !put(&mut state, 2, "early"));
        assert!(put(&mut state, 1, "first") && put(&mut state, 1, "first"), "a retry succeeds");
        assert!(put(&mut state, 2, "new leader") && !put(&mut state, 2, "old leader"));
        assert!(!put(&mut state, 3, &"x".repeat(STATE_BYTES_MAX + 1)));
        assert_eq!(state.acme.unwrap().state.0, b"new leader");
    }

    #[test]
    fn the_acme_state_is_stored_but_stays_out_of_backups() {
        let mut state = cluster();
        state.take_changes();
        put(&mut state, 1, "keys");
        let changes = state.take_changes();
        let [(key, Some(row))] = &changes[..] else { panic!("{changes:?}") };
        assert!(!is_backed_up(&key[..]) && state.rows().contains(&changes[0]));
        let mut loaded = MetaState::default();
        loaded.load(key, row).unwrap();
        assert_eq!(loaded.acme, state.acme);
    }
}
