//! The rules for the files that WeChat fetches from a domain's root before it lets an account open pages there.
//! Invariant: a name belongs to at most one site, and has a form that no route and no well-known file has.

use super::kinds::Kind;
use super::rows::WechatFilesRow;
use super::state::{MetaState, refused};
use proto::ids::SiteId;
use proto::peer::MetaReply;

/// Maximum number of files per site. Each mini program and each Official Account has its own.
const FILES_MAX: usize = 8;
/// The prefix of a name and the length of its random part: for mini programs, Official Accounts and WeCom.
const NAME_FORMS: [(&str, usize); 3] = [("", 10), ("MP_verify_", 16), ("WW_verify_", 16)];
const CONTENT_BYTES_MIN: usize = 16;
const CONTENT_BYTES_MAX: usize = 64;

impl MetaState {
    /// The names and contents of a site's files.
    pub fn wechat_files(&self, site: SiteId) -> &[(String, String)] {
        self.wechat_files.get(&site).map_or(&[], |row| &row.files)
    }

    /// The content of the file with this name, unless its site is closed.
    pub fn wechat_file(&self, name: &str) -> Option<&str> {
        let (site, content) = self.find_wechat_file(name)?;
        (!self.is_closed(site)).then_some(content)
    }

    pub(super) fn set_wechat_files(&mut self, site: SiteId, files: Vec<(String, String)>) -> MetaReply {
        if files.len() > FILES_MAX {
            return refused("files: must have at most 8 entries");
        }
        for (at, (name, content)) in files.iter().enumerate() {
            if !is_name(name) {
                return refused("name: must be the name that WeChat gave the file, such as a1B2c3D4e5.txt");
            }
            if !(CONTENT_BYTES_MIN..=CONTENT_BYTES_MAX).contains(&content.len()) || !is_alphanumeric(content) {
                return refused("content: must be 16 to 64 letters and digits");
            }
            if files[..at].iter().any(|(earlier, _)| earlier == name) {
                return refused(&format!("files: {name} is listed twice"));
            }
            if self.find_wechat_file(name).is_some_and(|(owner, _)| owner != site) {
                return refused(&format!("files: another site already has a file named {name}"));
            }
        }
        if files.is_empty() {
            self.wechat_files.remove(&site);
        } else {
            self.wechat_files.insert(site, WechatFilesRow { files });
        }
        self.changed(Kind::WechatFiles, &site.0.to_be_bytes());
        MetaReply::Done
    }

    fn find_wechat_file(&self, name: &str) -> Option<(SiteId, &str)> {
        if !is_name(name) {
            return None;
        }
        self.wechat_files.iter().find_map(|(site, row)| {
            let (_, content) = row.files.iter().find(|(known, _)| known == name)?;
            Some((*site, content.as_str()))
        })
    }
}

fn is_name(name: &str) -> bool {
    let stem = name.strip_suffix(".txt").unwrap_or_default();
    NAME_FORMS.iter().any(|(prefix, length)| {
        stem.strip_prefix(prefix).is_some_and(|random| random.len() == *length && is_alphanumeric(random))
    })
}

fn is_alphanumeric(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_alphanumeric())
}

#[cfg(test)]
mod tests {
    use super::super::state::tests::cluster;
    use super::*;
    use proto::log::command::{MetaCommand, SiteChange};

    const SHOP: SiteId = SiteId(1);
    const OTHER: SiteId = SiteId(2);
    const NAME: &str = "a1B2c3D4e5.txt";
    const CONTENT: &str = "0123456789abcdef0123456789abcdef";

    fn set(state: &mut MetaState, site: SiteId, files: &[(&str, &str)]) -> bool {
        let files = files.iter().map(|(name, content)| ((*name).to_owned(), (*content).to_owned())).collect();
        let change = SiteChange::WechatFiles { files };
        state.apply(5, MetaCommand::ConfigureSite { site, change }) == MetaReply::Done
    }

    #[test]
    fn only_the_names_and_contents_of_wechat_are_accepted() {
        let mut state = cluster();
        for name in ["robots.txt", "security.txt", "widget.js", "a1B2c3D4e5", "a1B2c/D4e5.txt", "MP_verify_.txt", ""] {
            assert!(!set(&mut state, SHOP, &[(name, CONTENT)]), "{name}");
        }
        for content in ["", "short", "<script>alert(1)</script>", "0123456789abcdef\n", &"a".repeat(65)] {
            assert!(!set(&mut state, SHOP, &[(NAME, content)]), "{content}");
        }
        assert!(!set(&mut state, SHOP, &[(NAME, CONTENT), (NAME, CONTENT)]));
        let names: Vec<String> = (0..=FILES_MAX).map(|number| format!("{number:010}.txt")).collect();
        let many: Vec<(&str, &str)> = names.iter().map(|name| (name.as_str(), CONTENT)).collect();
        assert!(!set(&mut state, SHOP, &many) && state.wechat_files(SHOP).is_empty());
        assert!(set(&mut state, SHOP, &many[1..]));
        for name in [NAME, "MP_verify_a1B2c3D4e5F6g7H8.txt", "WW_verify_a1B2c3D4e5F6g7H8.txt"] {
            assert!(set(&mut state, SHOP, &[(name, CONTENT)]), "{name}");
            assert_eq!(state.wechat_file(name), Some(CONTENT));
        }
    }

    #[test]
    fn a_name_stays_with_its_site_until_the_site_is_erased() {
        let mut state = cluster();
        let row = state.sites[&SHOP].clone();
        state.sites.insert(OTHER, row);
        let foreign = [(NAME, "anotherSitesContent")];
        assert!(set(&mut state, SHOP, &[(NAME, CONTENT)]));
        assert!(!set(&mut state, OTHER, &foreign) && set(&mut state, OTHER, &[]));
        let mut reloaded = MetaState::default();
        for (key, row) in state.rows() {
            reloaded.load(&key, &row.unwrap()).unwrap();
        }
        assert_eq!(reloaded.wechat_file(NAME), Some(CONTENT));

        state.apply(6, MetaCommand::ConfigureSite { site: SHOP, change: SiteChange::Closed { closed: true } });
        assert_eq!(state.wechat_file(NAME), None);
        assert!(!set(&mut state, OTHER, &foreign));
        for command in state.integration_removals(SHOP) {
            state.apply(7, command);
        }
        assert!(set(&mut state, OTHER, &foreign));
    }
}
