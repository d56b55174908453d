//! The routes for the settings of a whole site, and for its audit log.

pub(crate) mod appearance;
pub mod audit;
pub mod embedding_pages;
pub(crate) mod imports;
pub(crate) mod logo;
pub mod site;
pub mod storage_quota;
pub(crate) mod wechat_files;
