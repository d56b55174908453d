//! The responses and request helpers that all HTTP routes share.

pub mod assets;
pub mod paging;
pub mod problem;
mod problem_conversions;
pub mod refusal;
pub mod scheme;
