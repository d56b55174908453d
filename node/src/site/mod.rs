//! Settings of a site that nodes cache or enforce.

pub(crate) mod blocklist;
pub(crate) mod business_hours;
pub(crate) mod desk;
pub(crate) mod label_names;
pub(crate) mod routing;
pub(crate) mod site_clock;
pub(crate) mod site_lists;
pub(crate) mod storage_quota;
