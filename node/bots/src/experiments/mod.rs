//! Splits visitors between the variants of a site's experiments. `chat` applies the variants and counts the results.
//! Invariant: a visitor's variant depends only on the stored experiment and the session's id, so all nodes agree.

pub mod settings;
pub mod statistics;

pub use settings::{Experiment, ExperimentSettings};

use crate::settings::bot_id;
use cluster::node::ClusterNode;
use proto::ids::{BotId, SessionId, SiteId};
use proto::model::bot::BotCandidate;
use proto::model::connector::ConnectorKind;
use proto::model::experiment::{Assignment, Opening};
use settings::Variant;

/// A site's experiments, sorted by name.
pub fn of_site(node: &ClusterNode, site: SiteId) -> Vec<Experiment> {
    let stored: Option<Vec<String>> = node.with_meta(|state| {
        state.connectors_of(site, ConnectorKind::Experiment).map(|(_, json)| json.to_owned()).collect()
    });
    stored.iter().flatten().filter_map(|json| serde_json::from_str(json).ok()).collect()
}

/// The bots and variants for a conversation that this session opens. `bots`: the site's bots that are on duty.
pub(crate) fn opening(experiments: &[Experiment], session: SessionId, mut bots: Vec<BotCandidate>) -> Opening {
    let assign = |experiment: &Experiment| {
        let (variant, assignment) = experiment.assign(session)?;
        let own = bots.iter().filter(|bot| bot_of(variant) == Some(bot.terms.bot)).cloned();
        Some(Assignment { bots: (variant.skip_bots || variant.bot.is_some()).then(|| own.collect()), ..assignment })
    };
    let assignments = experiments.iter().filter_map(assign).collect();
    // A bot that is being tested must not reach the control group as one of the site's usual bots.
    for (control, others) in experiments.iter().filter_map(|experiment| experiment.settings.variants.split_first()) {
        let tested: Vec<BotId> = others.iter().filter_map(bot_of).filter(|bot| Some(*bot) != bot_of(control)).collect();
        bots.retain(|bot| !tested.contains(&bot.terms.bot));
    }
    Opening { bots: bots.into(), assignments }
}

fn bot_of(variant: &Variant) -> Option<BotId> {
    variant.bot.as_deref().map(bot_id)
}
