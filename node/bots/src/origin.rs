//! Decides whether a messaging platform has verified a conversation's visitor, so that an action can run for them.
//! Invariant: the user's ID comes from the link that an authentic callback has stored, never from a message or from
//! page data.

use super::Bots;
use bots::Origin;
use chat::SessionView;
use proto::model::channel::ChannelLink;
use proto::model::connector::{ConnectorKey, ConnectorKind};
use std::collections::BTreeMap;

impl Bots {
    pub(super) fn origin(&self, view: &SessionView) -> Origin {
        let Some(link) = &view.link else { return Origin::Site };
        let key = ConnectorKey { site: view.site, kind: ConnectorKind::Channel, name: link.account.clone() };
        let read = |state: &cluster::meta::MetaState| {
            let secrets: BTreeMap<String, String> =
                serde_json::from_slice(&state.connector_secrets.get(&key)?.secret.0).ok()?;
            secrets.get("aes_key").map(|aes_key| !aes_key.is_empty())
        };
        let has_aes_key = self.node().and_then(|node| node.with_meta(read)).flatten() == Some(true);
        origin_of(view.channel.name(), link, has_aes_key)
    }
}

fn origin_of(platform: &'static str, link: &ChannelLink, has_aes_key: bool) -> Origin {
    let is_sender_authentic = match platform {
        "api" | "feishu" | "telegram" | "wecom" | "whatsapp" => true,
        // In plaintext mode, the signature does not cover the sender.
        "wechat" => has_aes_key,
        // An email's DMARC result verifies only the domain, and other people can write in its thread.
        _ => false,
    };
    if is_sender_authentic && link.to.is_verified {
        Origin::Platform { platform, account: link.account.clone(), user: link.to.address.clone() }
    } else {
        Origin::Unverified
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::model::channel::ReplyAddress;

    #[test]
    fn platform_user_is_verified_only_by_an_authentic_callback() {
        for (platform, is_verified, has_aes_key, is_accepted) in [
            ("whatsapp", true, false, true),
            // An agent has typed the number.
            ("whatsapp", false, false, false),
            ("wechat", true, true, true),
            ("wechat", true, false, false),
            ("email", true, true, false),
        ] {
            let to = ReplyAddress { address: "7".into(), thread: String::new(), is_verified };
            let link = ChannelLink { account: "main".into(), to, ..ChannelLink::default() };
            let user = Origin::Platform { platform, account: "main".into(), user: "7".into() };
            let expected = if is_accepted { user } else { Origin::Unverified };
            assert_eq!(origin_of(platform, &link, has_aes_key), expected, "{platform}");
        }
    }
}
