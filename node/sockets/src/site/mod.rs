//! A site's settings that nodes cache, enforce or convert for the API.

pub mod blocklist;
pub mod business_hours;
pub mod desk;
pub mod disk_guard;
pub mod hours;
pub mod label_names;
pub mod public_name;
pub mod routing;
pub mod site_clock;
pub mod site_lists;
pub mod storage_quota;
pub mod typing_preview;
