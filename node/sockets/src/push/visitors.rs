//! Closes the sockets of visitors whose site was closed or no longer accepts their login.
//! Invariant: a change takes effect as soon as this node's replica of the meta group has it.

use super::hub::Hub;
use crate::connection::{Socket, Who};
use crate::identity::keys::is_still_verified;
use cluster::meta::{IdentityKeysRow, MetaState, SiteRulesRow};
use cluster::node::ClusterNode;
use proto::client::{CloseCode, ErrorCode, ErrorInfo};
use proto::ids::SiteId;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The keys and rules that determine whether visitor logins are valid, as of the last check.
#[derive(Debug, Default)]
pub(super) struct LoginRulesSnapshot {
    keys: BTreeMap<SiteId, IdentityKeysRow>,
    rules: BTreeMap<SiteId, SiteRulesRow>,
}

impl LoginRulesSnapshot {
    /// Stores the current keys and rules. Returns true if they have changed.
    fn update(&mut self, state: &MetaState) -> bool {
        let is_new = self.keys != state.identity_keys || self.rules != state.site_rules;
        if is_new {
            *self = LoginRulesSnapshot { keys: state.identity_keys.clone(), rules: state.site_rules.clone() };
        }
        is_new
    }
}

impl Hub {
    /// Checks every visitor's socket if a site's keys or rules have changed.
    pub(super) fn check_visitor_sockets(self: &Arc<Self>, node: &ClusterNode, seen: &mut LoginRulesSnapshot) {
        if node.with_meta(|state| seen.update(state)) != Some(true) {
            return;
        }
        let sockets: Vec<Arc<Socket>> = self.maps.lock().sessions.values().flatten().cloned().collect();
        for socket in sockets {
            self.check_visitor_socket(node, &socket);
        }
    }

    /// Closes a visitor's socket if the site is closed or no longer accepts the login.
    pub(crate) fn check_visitor_socket(self: &Arc<Self>, node: &ClusterNode, socket: &Arc<Socket>) {
        let (who, proven_by) = socket.with(|state| (state.who, state.proven_by));
        let Some(Who::Visitor { site, .. }) = who else { return };
        let read_access = |state: &MetaState| (state.is_closed(site), is_still_verified(state, proven_by));
        let error = match node.with_meta(read_access) {
            Some((true, _)) => ErrorInfo::new(ErrorCode::Forbidden, "this site is closed"),
            Some((_, false)) => ErrorInfo::new(ErrorCode::Unauthorized, "the token is no longer valid: log in again"),
            _ => return,
        };
        self.forget(socket);
        socket.error(None, error);
        socket.close(CloseCode::Policy);
    }
}
