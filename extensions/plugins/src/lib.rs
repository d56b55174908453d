//! Runs WebAssembly plug-ins: functions that take JSON and return JSON. See docs/reference/plugins.md.
//! Invariant: a module imports nothing, so it affects the world only through the output that this crate has checked.

mod abi;
mod attributes;
mod requests;
mod run;
mod sandbox;
mod settings;
pub mod templates;
#[cfg(test)]
mod tests;

pub use abi::{Action, Hook, Input, Session};
pub use attributes::Attributes;
pub use requests::{RESPONSE_BYTES_MAX, Secrets};
pub use run::{Runtime, run};
pub use sandbox::{Budget, MODULE_BYTES_MAX, Module};
pub use settings::{OnFilterError, Settings};
