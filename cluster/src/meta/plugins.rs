//! The rules for plug-in modules, which are stored by their hash.
//! Invariant: every plug-in has a connector and a complete module.

use super::rows::{ModuleChunkRow, PluginRow};
use super::state::{MetaState, refused};
use super::stored::{chunk_id, connector_id};
use proto::ids::{SiteId, WebhookId};
use proto::log::command::{SecretBytes, TokenHash};
use proto::model::connector::{ConnectorKey, ConnectorKind};
use proto::peer::MetaReply;
use std::collections::{BTreeMap, BTreeSet};

pub const MODULE_CHUNK_BYTES: usize = 256 << 10;
/// Maximum total size of all modules in use.
const MODULES_BYTES_MAX: usize = 16 << 20;
/// Additional room for unfinished uploads, so that a full cluster can still replace a module.
const UPLOADS_BYTES_MAX: usize = 4 << 20;
/// The chunks of an unfinished upload are deleted after this time.
const UPLOAD_TIMEOUT_MS: u64 = 60_000;

impl MetaState {
    /// The chunks of a module, in order.
    pub fn module(&self, module: TokenHash) -> impl Iterator<Item = &[u8]> {
        self.module_chunks.range((module, 0)..=(module, u8::MAX)).map(|(_, row)| &row.bytes.0[..])
    }

    pub(super) fn put_chunk(&mut self, now_ms: u64, id: (TokenHash, u8), bytes: SecretBytes) -> MetaReply {
        self.delete_unused_chunks(|_, row| row.stored_ms.saturating_add(UPLOAD_TIMEOUT_MS) < now_ms);
        let stored: usize = self.module_chunks.values().map(|row| row.bytes.0.len()).sum();
        if stored + bytes.0.len() > MODULES_BYTES_MAX + UPLOADS_BYTES_MAX {
            return refused("too many modules are being uploaded: try again in a minute");
        }
        self.module_chunks.insert(id, ModuleChunkRow { stored_ms: now_ms, bytes });
        self.changed(b'M', &chunk_id(&id));
        MetaReply::Done
    }

    pub(super) fn set_plugin_module(
        &mut self,
        now_ms: u64,
        site: SiteId,
        name: String,
        (module, bytes): (TokenHash, u32),
    ) -> MetaReply {
        let key = ConnectorKey { site, kind: ConnectorKind::Plugin, name };
        if self.module(module).map(<[u8]>::len).sum::<usize>() != bytes as usize {
            return refused("the module was not stored completely: upload it again");
        }
        let others = self.plugins.iter().filter(|(other, _)| **other != key).map(|(_, row)| (row.module, row.bytes));
        let sizes: BTreeMap<TokenHash, u32> = others.chain([(module, bytes)]).collect();
        if sizes.into_values().map(|bytes| bytes as usize).sum::<usize>() > MODULES_BYTES_MAX {
            return refused("the modules of a cluster can be at most 16 MiB in total: remove unused plug-ins");
        }
        let id = match self.plugins.get(&key) {
            Some(row) => row.id,
            None => {
                let reply = self.put_connector(key.clone(), "{}".into(), Some(SecretBytes(Vec::new())));
                let (MetaReply::Done, Some(cluster)) = (&reply, &mut self.cluster) else { return reply };
                let id = WebhookId(cluster.next_webhook);
                cluster.next_webhook += 1;
                self.changed(b'C', &[]);
                id
            }
        };
        self.put_plugin(&key, Some(PluginRow { id, module, bytes, uploaded_ms: now_ms }));
        MetaReply::Done
    }

    /// Replaces or removes a plug-in's row, and deletes its old module unless a plug-in still uses it.
    pub(super) fn put_plugin(&mut self, key: &ConnectorKey, row: Option<PluginRow>) {
        let old = match row {
            Some(row) => self.plugins.insert(key.clone(), row),
            None => self.plugins.remove(key),
        };
        self.changed(b'w', &connector_id(key));
        if let Some(old) = old {
            self.delete_unused_chunks(|module, _| *module == old.module);
        }
    }

    fn delete_unused_chunks(&mut self, is_due: impl Fn(&TokenHash, &ModuleChunkRow) -> bool) {
        let used: BTreeSet<TokenHash> = self.plugins.values().map(|row| row.module).collect();
        let unused =
            self.module_chunks.extract_if(.., |(module, _), row| !used.contains(module) && is_due(module, row));
        for (id, _) in unused.collect::<Vec<_>>() {
            self.changed(b'M', &chunk_id(&id));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::state::tests::cluster;
    use super::*;
    use proto::log::command::MetaCommand;

    /// Uploads a module of 1 MiB.
    fn upload(state: &mut MetaState, now_ms: u64, site: u32, name: &str, module: u8) -> bool {
        for number in 0..4 {
            state.put_chunk(now_ms, ([module; 32], number), SecretBytes(vec![module; MODULE_CHUNK_BYTES]));
        }
        state.set_plugin_module(now_ms, SiteId(site), name.into(), ([module; 32], 1 << 20)) == MetaReply::Done
    }

    #[test]
    fn full_cluster_can_replace_or_share_a_module_but_not_add_one() {
        let mut state = cluster();
        state.apply(1, MetaCommand::AddSite { name: "other".into() });
        assert!((0..16).all(|n| upload(&mut state, 1, 1, &format!("p{n}"), n)));
        assert!(!upload(&mut state, 1, 1, "seventeenth", 0));
        assert!(!upload(&mut state, 1, 2, "new", 20));
        assert!(upload(&mut state, 1, 2, "shared", 0));
        assert!(upload(&mut state, 2 + UPLOAD_TIMEOUT_MS, 1, "p1", 21));
        state.remove_connector(&ConnectorKey { site: SiteId(1), kind: ConnectorKind::Plugin, name: "p0".into() });
        let mut loaded = MetaState::default();
        state.rows().into_iter().for_each(|(key, row)| loaded.load(&key, &row.unwrap()).unwrap());
        assert_eq!([0, 1, 20, 21].map(|module| loaded.module([module; 32]).count()), [4, 0, 0, 4]);
        assert_eq!(loaded.plugins, state.plugins);
    }
}
