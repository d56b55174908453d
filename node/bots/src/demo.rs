//! Gives the demo shop of a new cluster a bot. Invariant: the bot takes conversations only on the shop's pages.

use super::Bots;
use super::settings::{BotSettings, StoredBot};
use knowledge::Entry;
use node_sockets::calls::meta::META_TIMEOUT;
use node_sockets::conditions::ConditionView;
use proto::log::command::{Command, MetaCommand, Target};
use proto::model::connector::{ConnectorKey, ConnectorKind};
use proto::model::desk::Predicate;
use proto::model::resources::ItemKind;
use proto::peer::{MetaReply, ShardCall, ShardReply};
use std::sync::Arc;
use std::time::Duration;

pub const SITE: &str = "demo";
const BOT: &str = "demo-shop";
/// The shop adds this to its URL, in `web/demo/main.tsx`. Its path would also match pages of real websites.
const SHOP_PARAMETER: &str = "shop=everdesk-demo";
/// What releases up to 0.5.0 stored instead.
const EARLIER_SHOP_PATH: &str = "/demo/";
/// Lower than the default, because people try the demo with loose rewordings.
const THRESHOLD: f64 = 0.2;
const MENU: [&str; 6] = ["Order tracking", "Returns", "Gear rental", "物流查询", "退换货", "装备租赁"];
const RETRY_AFTER: Duration = Duration::from_millis(50);

/// Stores the entries and the bot, as soon as the new cluster accepts them.
pub async fn seed(bots: Arc<Bots>) {
    while bots.node().is_some() && try_seed(&bots).await.is_none() {
        tokio::time::sleep(RETRY_AFTER).await;
    }
}

async fn try_seed(bots: &Bots) -> Option<()> {
    let node = bots.node()?;
    let site = node.with_meta(|state| Some(state.site_by_name(SITE)?.0))??;
    let item = |(name, entry)| (name, serde_json::to_string(&Entry { bots: vec![BOT.to_owned()], ..entry }).ok());
    let items = knowledge::demo_entries().into_iter().chain(knowledge::demo_flows()).map(item).collect();
    let entries = Command::PutResources { site, kind: ItemKind::Knowledge, items };
    (bots.call(Target::Desk(site), ShardCall::Propose(entries)).await == ShardReply::Done).then_some(())?;
    let on_shop_pages = ConditionView::new("page", Predicate::Contains(SHOP_PARAMETER.into()));
    let settings = BotSettings {
        // A name, because it is not translated.
        display_name: "Moss".into(),
        threshold: THRESHOLD,
        when: vec![on_shop_pages],
        menu: MENU.map(str::to_owned).into(),
        ..BotSettings::default()
    };
    let settings = serde_json::to_string(&StoredBot { settings, model_file: None }).ok()?;
    let key = ConnectorKey { site, kind: ConnectorKind::Bot, name: BOT.to_owned() };
    let reply = node.meta_propose(MetaCommand::PutConnector { key, settings, secret: None }, META_TIMEOUT).await;
    matches!(reply, MetaReply::Done | MetaReply::Refused { .. }).then_some(())
}

/// Gives a sample bot that still has the condition of an earlier release today's condition.
pub(crate) fn update_condition(name: &str, settings: &mut BotSettings) {
    if let [condition] = settings.when.as_mut_slice()
        && name == BOT
        && condition.fact == "page"
        && condition.contains.as_deref() == Some(EARLIER_SHOP_PATH)
    {
        condition.contains = Some(SHOP_PARAMETER.into());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::Bot;
    use serde_json::json;

    /// Whether a stored bot whose condition on the page has the text `stored` looks for `expected`.
    fn looks_for(name: &str, stored: &str, expected: &str) -> bool {
        let json = json!({ "settings": { "when": [{ "fact": "page", "contains": stored }] }, "model_file": null });
        let candidate = Bot::parse(name, &json.to_string()).unwrap().candidate(None).unwrap();
        candidate.when[0].test == Predicate::Contains(expected.into())
    }

    #[test]
    fn sample_bot_of_an_earlier_release_answers_only_in_the_shop() {
        assert!(looks_for(BOT, "/demo/", SHOP_PARAMETER));
        assert!(looks_for(BOT, "/help/", "/help/"), "an edited condition stays");
        assert!(looks_for("helper", "/demo/", "/demo/"), "other bots keep their conditions");
    }
}
