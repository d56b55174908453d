//! The rules for plug-in modules, which are stored by their hash.
//! Invariant: every plug-in has a connector and a complete module.

use super::earlier::OldFeature;
use super::kinds::Kind;
use super::rows::{ModuleChunkRow, PluginRow};
use super::state::{MetaState, refused};
use super::stored::{chunk_id, connector_id};
use proto::ids::{SiteId, WebhookId};
use proto::log::command::{SecretBytes, TokenHash};
use proto::model::connector::{ConnectorKey, ConnectorKind};
use proto::peer::MetaReply;
use std::collections::{BTreeMap, BTreeSet};

pub const MODULE_CHUNK_BYTES: usize = 256 << 10;
/// Maximum total size of all modules in use. A site can use at most as many bytes as remain free for the others.
const MODULES_BYTES_MAX: usize = 32 << 20;
/// The maximum before `OldFeature::SiteShares`, all of which one site could use.
const UNSHARED_BYTES_MAX: usize = 16 << 20;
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
        let has_shares = OldFeature::SiteShares.is_in(self.version());
        let bytes_max = UPLOADS_BYTES_MAX + if has_shares { MODULES_BYTES_MAX } else { UNSHARED_BYTES_MAX };
        while self.module_chunks.values().map(|row| row.bytes.0.len()).sum::<usize>() + bytes.0.len() > bytes_max {
            // Chunks do not record their site. Evict the oldest upload, so that one site's refused uploads cannot block
            // other sites.
            let used = self.used_modules();
            let uploads =
                self.module_chunks.iter().filter(|((module, _), _)| *module != id.0 && !used.contains(module));
            let oldest = uploads.min_by_key(|(_, row)| row.stored_ms).map(|((module, _), _)| *module);
            let Some(oldest) = oldest.filter(|_| has_shares) else {
                return refused("too many modules are being uploaded: try again in a minute");
            };
            self.delete_unused_chunks(|module, _| *module == oldest);
        }
        self.module_chunks.insert(id, ModuleChunkRow { stored_ms: now_ms, bytes });
        self.changed(Kind::ModuleChunk, &chunk_id(&id));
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
        if let Err(reason) = self.check_module_room(&key, (module, bytes)) {
            return refused(reason);
        }
        let id = match self.plugins.get(&key) {
            Some(row) => row.id,
            None => {
                let reply = self.put_connector(key.clone(), "{}".into(), Some(SecretBytes(Vec::new())));
                let (MetaReply::Done, Some(cluster)) = (&reply, &mut self.cluster) else { return reply };
                let id = WebhookId(cluster.next_webhook);
                cluster.next_webhook += 1;
                self.changed(Kind::Cluster, &[]);
                id
            }
        };
        self.put_plugin(&key, Some(PluginRow { id, module, bytes, uploaded_ms: now_ms }));
        MetaReply::Done
    }

    /// Checks that the plug-in `key` can use this module. A change that needs no more room is always allowed.
    fn check_module_room(&self, key: &ConnectorKey, module: (TokenHash, u32)) -> Result<(), &'static str> {
        let others = || self.plugins.iter().filter(|(other, _)| *other != key);
        let total = distinct_bytes(others(), Some(module));
        if !OldFeature::SiteShares.is_in(self.version()) {
            return match total > UNSHARED_BYTES_MAX {
                true => Err("the modules of a cluster can be at most 16 MiB in total: remove unused plug-ins"),
                false => Ok(()),
            };
        }
        let site_bytes = distinct_bytes(others().filter(|(other, _)| other.site == key.site), Some(module));
        if total + site_bytes > MODULES_BYTES_MAX && total > distinct_bytes(self.plugins.iter(), None) {
            return Err("the site has used its share of the cluster's room for modules: remove unused plug-ins");
        }
        Ok(())
    }

    /// Replaces or removes a plug-in's row, and deletes its old module unless a plug-in still uses it.
    pub(super) fn put_plugin(&mut self, key: &ConnectorKey, row: Option<PluginRow>) {
        let old = match row {
            Some(row) => self.plugins.insert(key.clone(), row),
            None => self.plugins.remove(key),
        };
        self.changed(Kind::Plugin, &connector_id(key));
        if let Some(old) = old {
            self.delete_unused_chunks(|module, _| *module == old.module);
        }
    }

    fn used_modules(&self) -> BTreeSet<TokenHash> {
        self.plugins.values().map(|row| row.module).collect()
    }

    fn delete_unused_chunks(&mut self, is_due: impl Fn(&TokenHash, &ModuleChunkRow) -> bool) {
        let used = self.used_modules();
        let unused =
            self.module_chunks.extract_if(.., |(module, _), row| !used.contains(module) && is_due(module, row));
        for (id, _) in unused.collect::<Vec<_>>() {
            self.changed(Kind::ModuleChunk, &chunk_id(&id));
        }
    }
}

/// The size of the modules of `plugins` and of `added`. Each module counts once.
fn distinct_bytes<'a>(
    plugins: impl Iterator<Item = (&'a ConnectorKey, &'a PluginRow)>,
    added: Option<(TokenHash, u32)>,
) -> usize {
    let sizes: BTreeMap<TokenHash, u32> = plugins.map(|(_, row)| (row.module, row.bytes)).chain(added).collect();
    sizes.into_values().map(|bytes| bytes as usize).sum()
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
    fn cluster_at_the_limit_can_replace_or_share_a_module_but_not_add_one() {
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

    #[test]
    fn site_with_many_modules_leaves_room_for_other_sites() {
        let mut state = cluster();
        state.cluster.as_mut().unwrap().version = OldFeature::SiteShares.since();
        assert!((0..16).all(|n| upload(&mut state, 1, 1, &format!("p{n}"), n)), "one site keeps its 16 MiB");
        for (site, share) in [(2_u8, 8), (3, 4), (4, 2)] {
            state.apply(1, MetaCommand::AddSite { name: format!("site{site}") });
            let accepted =
                (0..16_u8).filter(|&n| upload(&mut state, 2, u32::from(site), &format!("p{n}"), site * 16 + n));
            assert_eq!(accepted.count(), share, "site {site}, after the refused uploads of the others");
        }
        assert!(upload(&mut state, 3, 1, "p0", 200), "a site over its share can replace a module");
        assert!(upload(&mut state, 3, 2, "shared", 200), "a site over its share can use a stored module");
        assert!(state.module_chunks.len() * MODULE_CHUNK_BYTES <= MODULES_BYTES_MAX + UPLOADS_BYTES_MAX);
        assert!(state.plugins.values().all(|row| state.module(row.module).count() == 4));
    }
}
