//! An experiment as the API exposes it and the meta group stores it, and the buckets that map visitors to its variants.
//! Invariant: a variant other than the control keeps all of its visitors unless its own percentage is lowered.

use crate::settings::conditions;
use chat::limits::LABEL_BYTES_MAX;
use chat::text::is_same;
use node_sockets::conditions::ConditionView;
use proto::codec::encode_bare;
use proto::ids::{SessionId, TeamId};
use proto::model::experiment::Assignment;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::ToSchema;
use xxhash_rust::xxh3::xxh3_64;

pub const VARIANTS_MAX: usize = 5;
pub const GOAL_BYTES_MAX: usize = 64;
/// One for each percent.
const BUCKETS: usize = 100;
const DAY_MS: u64 = 86_400_000;
const REPORT_MS_MAX: u64 = 365 * DAY_MS;

/// An experiment's settings. In a request, omitted fields stay unchanged.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ExperimentSettings {
    /// While an experiment is off, all visitors get the control, and no new visitors are counted.
    pub on: bool,
    /// A visitor takes part if all of these conditions match.
    #[schema(max_items = 32)]
    pub when: Vec<ConditionView>,
    /// The goal that counts as a conversion. If null, every goal counts.
    #[schema(max_length = 64, example = "purchase")]
    pub goal: Option<String>,
    /// 2 to 5 variants. The first is the control.
    #[schema(max_items = 5)]
    pub variants: Vec<Variant>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = ExperimentVariant)]
pub struct Variant {
    pub name: String,
    /// The share of visitors. The percentages of all variants must add up to 100.
    #[schema(maximum = 100)]
    pub percent: u8,
    /// The name of the bot that takes the variant's conversations. If null, the site's usual bots do.
    pub bot: Option<String>,
    /// Sends the variant's conversations straight to agents.
    #[serde(default)]
    pub skip_bots: bool,
    /// The team that gets the variant's conversations, unless the visitor chose one. If null, the routing rules decide.
    #[schema(value_type = Option<String>, example = "t2")]
    pub team: Option<TeamId>,
    /// The widget's greeting by language. If empty, the site's greeting is shown.
    #[serde(default)]
    pub greeting: BTreeMap<String, String>,
}

impl Default for ExperimentSettings {
    fn default() -> ExperimentSettings {
        ExperimentSettings { on: true, when: Vec::new(), goal: None, variants: Vec::new() }
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Experiment {
    pub name: String,
    pub started_ms: u64,
    pub settings: ExperimentSettings,
    /// The index of each bucket's variant.
    buckets: Vec<usize>,
}

impl Experiment {
    /// An experiment without variants. Call [`Experiment::update`] before you store it.
    pub fn new(name: String, started_ms: u64) -> Experiment {
        Experiment { name, started_ms, settings: ExperimentSettings::default(), buckets: vec![0; BUCKETS] }
    }

    /// Replaces the settings, and moves as few buckets as possible.
    /// # Errors
    /// The settings are invalid. The text gives the reason.
    pub fn update(&mut self, settings: ExperimentSettings) -> Result<(), String> {
        self.check(&settings)?;
        let mut missing: Vec<u8> = settings.variants.iter().map(|variant| variant.percent).collect();
        let keep = |old: &usize| {
            let name = &self.settings.variants.get(*old)?.name;
            let index = settings.variants.iter().position(|variant| variant.name == *name)?;
            missing[index] = missing[index].checked_sub(1)?;
            Some(index)
        };
        let kept: Vec<Option<usize>> = self.buckets.iter().map(keep).collect();
        let mut open = missing.into_iter().enumerate().flat_map(|(index, count)| vec![index; count.into()]);
        self.buckets = kept.into_iter().filter_map(|kept| kept.or_else(|| open.next())).collect();
        self.settings = settings;
        Ok(())
    }

    /// A new experiment with the name of a deleted one has a different ID, and therefore different groups and results.
    pub fn id(&self) -> u64 {
        xxh3_64(&encode_bare(&(&self.name, self.started_ms)))
    }

    pub fn variant_id(&self, variant: &Variant) -> u64 {
        xxh3_64(&encode_bare(&(self.id(), &variant.name)))
    }

    /// When the report's period begins. It is a midnight in UTC, because variants are counted by the day.
    pub fn report_start_ms(&self, now_ms: u64) -> u64 {
        // The extra day allows for a shard whose clock is behind.
        self.started_ms.saturating_sub(DAY_MS).max(now_ms.saturating_sub(REPORT_MS_MAX)) / DAY_MS * DAY_MS
    }

    /// Whether visitors must be enrolled when they open the chat. Once the experiment is off, only the control's
    /// greeting matters.
    pub fn has_greeting(&self) -> bool {
        let mut in_use = self.settings.variants.iter().take(if self.settings.on { VARIANTS_MAX } else { 1 });
        in_use.any(|variant| !variant.greeting.is_empty())
    }

    /// The visitor's variant. A session's id is the hash of its site and its visitor.
    pub fn assign(&self, session: SessionId) -> Option<(&Variant, Assignment)> {
        let ExperimentSettings { on, when, variants, .. } = &self.settings;
        let bucket = xxh3_64(&encode_bare(&(self.id(), session))) % BUCKETS as u64;
        let variant = variants.get(if *on { *self.buckets.get(bucket as usize)? } else { 0 })?;
        let assignment = Assignment {
            experiment: self.id(),
            variant: self.variant_id(variant),
            when: conditions(when).ok()?,
            label: on.then(|| self.label(variant)),
            bots: None,
            team: variant.team,
        };
        Some((variant, assignment))
    }

    /// The label of the variant's conversations.
    pub fn label(&self, variant: &Variant) -> String {
        format!("{}:{}", self.name, variant.name)
    }

    fn check(&self, ExperimentSettings { when, goal, variants, .. }: &ExperimentSettings) -> Result<(), String> {
        conditions(when)?;
        let is_line = |text: &str| !text.trim().is_empty() && !text.contains(char::is_control);
        let is_unique =
            |variant: &Variant| variants.iter().filter(|other| is_same(&other.name, &variant.name)).count() == 1;
        let error = if !(2..=VARIANTS_MAX).contains(&variants.len()) {
            "an experiment must have 2 to 5 variants"
        } else if variants.iter().map(|variant| usize::from(variant.percent)).sum::<usize>() != BUCKETS {
            "the percentages of the variants must add up to 100"
        } else if !variants.iter().all(|variant| is_line(&variant.name) && is_unique(variant)) {
            "each variant must have a different name of one line"
        } else if variants.iter().any(|variant| self.label(variant).len() > LABEL_BYTES_MAX) {
            "the names of the experiment and of a variant must be at most 63 bytes together"
        } else if variants.iter().any(|variant| variant.skip_bots && variant.bot.is_some()) {
            "a variant can have a bot or skip_bots, but not both"
        } else if goal.as_ref().is_some_and(|goal| !is_line(goal) || goal.len() > GOAL_BYTES_MAX) {
            "goal must be one line of 1 to 64 bytes"
        } else {
            return Ok(());
        };
        Err(error.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn report_covers_whole_days_of_the_last_year() {
        let experiment = Experiment::new("test".into(), 10 * DAY_MS + 5);
        assert_eq!(experiment.report_start_ms(20 * DAY_MS), 9 * DAY_MS);
        assert_eq!(experiment.report_start_ms(400 * DAY_MS + 5), 35 * DAY_MS);
    }

    #[test]
    fn raising_a_percentage_only_adds_visitors() {
        let (mut experiment, mut before) = (Experiment::new("test".into(), 1), vec!["a".to_owned(); 5_000]);
        for percents in [[90, 5, 5], [70, 25, 5], [45, 25, 30], [0, 60, 40]] {
            let variant = |(name, percent): (&str, u8)| Variant { name: name.into(), percent, ..Variant::default() };
            let variants = ["a", "b", "c"].into_iter().zip(percents).map(variant).collect();
            experiment.update(ExperimentSettings { variants, ..ExperimentSettings::default() }).unwrap();
            let after: Vec<String> =
                (0..5_000).map(|id| experiment.assign(SessionId(id)).unwrap().0.name.clone()).collect();
            assert!(before.iter().zip(&after).all(|(before, after)| before == "a" || before == after));
            let share = after.iter().filter(|name| *name == "b").count() / 50;
            assert!(share.abs_diff(percents[1].into()) <= 2, "{share}% for {percents:?}");
            before = after;
        }
    }
}
