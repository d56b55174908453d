//! Decides what a bot does with a visitor's question. The rules that apply its decisions are in `chat`, and `node` runs
//! it on the shard's leader.
//! Invariant: a decision depends only on the bot, the knowledge base, and what the visitor can see of their own
//! conversation. It also knows whether the bot has begun to send a confirmed request.

mod base;
#[cfg(test)]
mod base_tests;
mod dialog;
#[cfg(test)]
mod dialog_tests;
mod entry_search;
mod flow;
mod flow_remark;
mod flow_reply;
#[cfg(test)]
mod flow_tests;
pub mod help_center;
mod http_action;
mod llm_sources;
mod llm_turn;
mod pages;
mod pipeline;
#[cfg(test)]
mod pipeline_tests;
mod question;
mod replies;
mod text_index;
mod texts;
#[cfg(test)]
mod website_tests;

pub use base::{KnowledgeBase, TrainingSet};
pub use dialog::{ACTION_NOTE_PREFIX, BotMessage, Dialog, LastAnswer};
pub use flow::{ActionOutcome, Origin};
pub use http_action::{ActionRequest, ActionResult, HttpAction, Method};
pub use llm_sources::LastTurn;
pub use pipeline::{CONVERSATION_ID, LlmOutcome, Message, Pipeline, Question, Response, Services, Steps};
pub use question::EVENTS_MAX;
pub use text_index::{TextIndex, group_similar};
pub use texts::{CustomText, TextName};
