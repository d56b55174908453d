//! Runs a site's bots, reads their knowledge sources, and assigns visitors to experiments.

pub mod bots;
pub mod experiments;
