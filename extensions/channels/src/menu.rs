//! The menu of a WeChat official account, whose items open a link or reply with a text.
//! Invariant: a valid menu is within WeChat's limits.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

const BUTTONS_MAX: usize = 3;
const GROUP_ITEMS_MAX: usize = 5;
const BUTTON_BYTES_MAX: usize = 16;
const NAME_BYTES_MAX: usize = 60;
const CONTENT_BYTES_MAX: usize = 1_024;
/// The whole menu as JSON. It is stored with the account's other settings.
const MENU_BYTES_MAX: usize = 8_192;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MenuItem {
    /// The button that opens the item's submenu. If it is empty, the item is a button itself.
    pub group: String,
    pub name: String,
    pub is_link: bool,
    /// The URL, or the text of the reply.
    pub content: String,
}

impl MenuItem {
    /// WeChat returns it with each click. It survives a change of the order or of the reply.
    fn key(&self) -> String {
        hex::encode(&Sha256::digest(format!("{}\n{}", self.group, self.name))[..8])
    }

    fn button(&self) -> Value {
        if self.is_link {
            json!({ "type": "view", "name": self.name, "url": self.content })
        } else {
            json!({ "type": "click", "name": self.name, "key": self.key() })
        }
    }
}

/// # Errors
/// What is wrong, beginning with `menu`.
pub fn validate(menu: &[MenuItem]) -> Result<(), String> {
    let is_crowded = |items: &Vec<&MenuItem>| items.len() > GROUP_ITEMS_MAX;
    let too_many = menu.len() > BUTTONS_MAX * GROUP_ITEMS_MAX;
    if too_many || buttons(menu).len() > BUTTONS_MAX || buttons(menu).iter().any(is_crowded) {
        return Err(format!("menu can have {BUTTONS_MAX} buttons with {GROUP_ITEMS_MAX} items each"));
    }
    if json!(menu).to_string().len() > MENU_BYTES_MAX {
        return Err(format!("menu must be at most {MENU_BYTES_MAX} bytes in total"));
    }
    for (at, item) in menu.iter().enumerate() {
        let name_max = if item.group.is_empty() { BUTTON_BYTES_MAX } else { NAME_BYTES_MAX };
        let is_web = url::Url::parse(&item.content).is_ok_and(|url| matches!(url.scheme(), "http" | "https"));
        let problem = if item.group.len() > BUTTON_BYTES_MAX {
            format!("a group of at most {BUTTON_BYTES_MAX} bytes")
        } else if !(1..=name_max).contains(&item.name.len()) {
            format!("a name of 1 to {name_max} bytes")
        } else if !(1..=CONTENT_BYTES_MAX).contains(&item.content.len()) {
            format!("a content of 1 to {CONTENT_BYTES_MAX} bytes")
        } else if item.is_link && !is_web {
            "an HTTP or HTTPS URL".to_owned()
        } else if menu[..at].iter().any(|other| other.key() == item.key()) {
            "a name that is unique in its group".to_owned()
        } else {
            continue;
        };
        return Err(format!("menu item {} must have {problem}", at + 1));
    }
    Ok(())
}

/// The reply to a click on the item with this key.
pub(crate) fn reply<'a>(menu: &'a [MenuItem], key: &str) -> Option<&'a str> {
    menu.iter().find(|item| !item.is_link && item.key() == key).map(|item| item.content.as_str())
}

/// The body of `menu/create`.
pub(crate) fn to_json(menu: &[MenuItem]) -> Value {
    let button = |items: Vec<&MenuItem>| match items[0].group.as_str() {
        "" => items[0].button(),
        group => json!({ "name": group, "sub_button": items.iter().map(|item| item.button()).collect::<Value>() }),
    };
    json!({ "button": buttons(menu).into_iter().map(button).collect::<Value>() })
}

/// The items of each button. No list is empty.
fn buttons(menu: &[MenuItem]) -> Vec<Vec<&MenuItem>> {
    let mut buttons: Vec<Vec<&MenuItem>> = Vec::new();
    for item in menu {
        match buttons.iter_mut().find(|items| !item.group.is_empty() && items[0].group == item.group) {
            Some(items) => items.push(item),
            None => buttons.push(vec![item]),
        }
    }
    buttons
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::tests::{assert_calls, fixture};
    use crate::testing::ready;

    fn item(group: &str, name: &str, content: &str) -> MenuItem {
        MenuItem { group: group.into(), name: name.into(), is_link: content.contains(':'), content: content.into() }
    }

    #[test]
    fn a_menu_is_published_and_deleted_as_wechatpy_does() {
        let menu = vec![item("帮助", "联系我们", "请留言"), item("", "商城", "https://shop.example/")];
        for (menu, name) in [(menu, "menu"), (Vec::new(), "no menu")] {
            assert_eq!(validate(&menu), Ok(()));
            let mut fixture = fixture("wechat");
            fixture.account.settings.menu = menu;
            fixture.respond_json(200, json!({ "errcode": 0 }));
            assert_eq!(ready(fixture.client().publish_menu()), Ok(()));
            assert_calls(&fixture, name);
        }
    }

    #[test]
    fn a_click_finds_its_reply() {
        let menu = [item("A", "x", "first"), item("B", "x", "second")];
        assert_eq!((reply(&menu, &menu[1].key()), reply(&menu, "other")), (Some("second"), None));
    }

    #[test]
    fn a_menu_beyond_the_limits_is_refused() {
        let several = |group: &str, count: usize| -> Vec<MenuItem> {
            (0..count).map(|number| item(group, &number.to_string(), "a")).collect()
        };
        assert_eq!(validate(&[several("", 2), several("A", 5)].concat()), Ok(()));
        for menu in [
            several("", 4),
            several("A", 6),
            vec![item("", "一二三四五六", "a")],
            vec![item("一二三四五六", "a", "a")],
            vec![item("", "a", "")],
            vec![item("", "a", "ftp://shop.example")],
            vec![item("", "a", "b"), item("", "a", "c")],
        ] {
            assert!(validate(&menu).is_err(), "{menu:?}");
        }
    }
}
