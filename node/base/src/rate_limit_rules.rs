//! Lists the rate limits with their defaults. Each limit has two settings: `NAME_per_minute` and `NAME_burst`.

use crate::settings::{Kind, Setting};

macro_rules! limits {
    ($($variant:ident = $name:literal, $per_minute:literal, $burst:literal, $what:literal;)*) => {
        /// Identifies a rate limit: the counted resource and its scope.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
        pub enum Limit { $(#[doc = $what] $variant,)* }

        impl Limit {
            pub const ALL: &[Limit] = &[$(Limit::$variant,)*];

            /// The name in settings, errors and metrics.
            pub fn name(self) -> &'static str {
                match self { $(Limit::$variant => $name,)* }
            }

            /// The settings for the rate and for the burst.
            pub fn settings(self) -> (&'static str, &'static str) {
                match self { $(Limit::$variant => (concat!($name, "_per_minute"), concat!($name, "_burst")),)* }
            }
        }

        pub const SETTINGS: &[Setting] = &[$(
            Setting {
                name: concat!($name, "_per_minute"),
                kind: Kind::Number { least: 1, most: 10_000_000 },
                default: Some(stringify!($per_minute)),
                about: concat!($what, ": the limit per minute on each node."),
            },
            Setting {
                name: concat!($name, "_burst"),
                kind: Kind::Number { least: 1, most: 1_000_000 },
                default: Some(stringify!($burst)),
                about: concat!($what, ": the maximum burst."),
            },
        )*];
    };
}

// The bursts for a visitor's sends and text fit a full outbox: 64 messages of 16 KiB.
limits! {
    VisitorSends = "visitor_sends", 120, 64, "Messages and actions per visitor";
    VisitorText = "visitor_text_kib", 256, 1024, "KiB of text per visitor";
    AgentSends = "agent_sends", 1200, 256, "Messages and actions per agent";
    KeySends = "key_sends", 12000, 1000, "Conversation writes per API key";
    Frames = "frames", 3000, 500, "Other frames per token, excluding pings";
    AddressVisitors = "address_visitors", 30, 60, "New anonymous visitors per IP address";
    SiteVisitors = "site_visitors", 6000, 2000, "New anonymous visitors per site";
    VisitorUploads = "visitor_uploads", 10, 16, "Uploads per visitor";
    AddressUploads = "address_uploads", 60, 120, "Visitor uploads per IP address";
    AddressUploadBytes = "address_upload_mib", 60, 200, "MiB of visitor uploads per IP address";
    AddressArticles = "address_articles", 300, 120, "Help center requests per IP address";
    SiteArticles = "site_articles", 12000, 2000, "Help center requests per site";
}
