//! The supported platforms. To add one, see `docs/internals/add-a-channel.md`.

pub(crate) mod api;
mod feishu;
mod telegram;
pub(crate) mod wechat;
mod wecom;
mod whatsapp;

use crate::Platform;

pub const ALL: [&dyn Platform; 7] = [
    &wechat::Wechat,
    &wecom::Wecom,
    &feishu::Feishu,
    &telegram::Telegram,
    &whatsapp::Whatsapp,
    &crate::email::Mailbox,
    &api::Api,
];

pub fn by_name(name: &str) -> Option<&'static dyn Platform> {
    ALL.into_iter().find(|platform| platform.spec().name == name)
}
