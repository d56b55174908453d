//! Decides which addresses belong to a source.

use crate::sources::SourceSettings;
use knowledge::{PAGE_BYTES_MAX, PageLinks};
use url::Url;

/// The extensions of files that discovery skips.
const NON_DOCUMENTS: &str = "7z apk atom avi avif bin bmp bz2 css csv deb dmg doc eot epub exe flv gif gz ico ics ipynb \
    iso jar jpeg jpg js json m4a map mjs mkv mov mp3 mp4 msi ogg otf pkg png ppt pptx rar rpm rss rst svg tar tgz tif \
    tiff ttf txt wasm wav webm webp whl wmv woff woff2 xls xlsx xml xz zip";
/// The names of pages that depend on the visitor or only repeat other pages, without hyphens and underscores.
const PERSONAL_PAGES: &str = "account basket cart checkout compare feed forgotpassword genindex login logout \
    lostpassword myaccount register search shoppingcart signin signout signup wishlist wplogin xmlrpc";
/// Folders that have only such pages.
const PERSONAL_FOLDERS: &str = "cart cdncgi checkout checkouts myaccount wpadmin wpjson";
/// In these folders, a page named `login` explains how to log in.
const HELP_FOLDERS: &str = "docs faq faqs guide guides help kb manual support";
/// Query parameters that do not change the page.
const TRACKING: &str = "fbclid from gclid jsessionid msclkid phpsessid ref sessionid source spm variant zenid";
/// Query parameters that sort, filter or search a list, or that change something.
const VIEWS: &str = "addtocart addtowishlist currency dir limit oldid order orderby print q redirect redirectto \
    replytocom returnto returnurl s search share sort sortby wpnonce";
/// Query parameters that name a page, like all that end in `id`.
const PAGE_NAMES: &str = "article doc p path route slug title topic";

pub struct Scope {
    /// The source's URL, or the address on another origin to which it redirects.
    pub root: Url,
    /// The path under which all pages are. It ends with a slash.
    pub folder: String,
    prefixes: Vec<String>,
    discovers: bool,
}

impl Scope {
    pub fn new(root: Url, settings: &SourceSettings) -> Scope {
        Scope { root, folder: "/".to_owned(), prefixes: settings.prefixes.clone(), discovers: settings.discover }
    }

    /// Takes the origin of the first address's redirect, if it is the same website and no less secure.
    pub fn move_to(&mut self, from: &Url, target: &str) {
        if let Some(to) = from.join(target).ok().filter(|to| is_safe_move(from, to)) {
            self.root = with_origin(&self.root, &to).unwrap_or(to);
        }
    }

    /// Keeps the crawl in the folder of the source's URL, or of the `page` to which it redirects if that is elsewhere.
    pub fn limit_to_folder(&mut self, page: &Url, found: &PageLinks) {
        let base = page.join(&found.base).unwrap_or_else(|_| page.clone());
        let links: Vec<Url> = found.links.iter().filter_map(|link| self.resolve(&base, &link.href)).collect();
        let folder = folder_of(&self.root, &links);
        self.folder = if is_under(page, &folder) { folder } else { folder_of(page, &links) };
    }

    /// Returns the address without its fragment, if it is on the source's origin and not too long.
    pub fn resolve(&self, base: &Url, address: &str) -> Option<Url> {
        let mut url = base.join(address).ok()?;
        // Old links and sitemaps often lack `www.` or `https`.
        if self.discovers && url.origin() != self.root.origin() && is_same_website(&url, &self.root) {
            url = with_origin(&url, &self.root).filter(|moved| moved != base)?;
        }
        url.set_fragment(None);
        (url.origin() == self.root.origin() && url.as_str().len() <= PAGE_BYTES_MAX).then_some(url)
    }

    /// Whether a page on the origin is to be read.
    pub fn contains(&self, url: &Url) -> bool {
        self.has_prefix(url) && (!self.discovers || self.is_in_folder(url) && !is_in(NON_DOCUMENTS, &extension(url)))
    }

    /// Carts and logins are in no folder.
    pub fn is_in_folder(&self, url: &Url) -> bool {
        // Some shops have the path in the query, as in `index.php?route=account/login`.
        let is_route = |name: &str, value: &str| matches!(name, "act" | "action" | "route") && is_personal(value);
        let has_personal_query = url.query_pairs().any(|(name, value)| is_route(&name, &value));
        is_under(url, &self.folder) && !is_personal(url.path()) && !has_personal_query
    }

    pub fn has_prefix(&self, url: &Url) -> bool {
        let matches = |prefix: &String| {
            let full = url.join("/").and_then(|origin| origin.join(prefix));
            full.is_ok_and(|full| url.as_str().starts_with(full.as_str()))
        };
        self.prefixes.is_empty() || self.prefixes.iter().any(matches)
    }
}

/// Whether a redirect only adds or removes `www.`, or changes to HTTPS.
pub fn is_safe_move(from: &Url, to: &Url) -> bool {
    is_same_website(from, to) && (to.scheme() == "https" || to.scheme() == from.scheme())
}

/// Removes the query parameters that track visitors. Returns `None` if the link is only another view of a page.
pub fn without_tracking(mut url: Url) -> Option<Url> {
    let name = |pair: &str| plain(pair.split('=').next().unwrap_or_default());
    let is_kept = |pair: &&str| !pair.is_empty() && !name(pair).starts_with("utm") && !is_in(TRACKING, &name(pair));
    let pairs: Vec<&str> = url.query().unwrap_or_default().split('&').filter(is_kept).collect();
    // ThinkPHP has a page's path in `s`.
    let is_view = |pair: &&str| is_in(VIEWS, &name(pair)) && !pair.starts_with("s=/") || pair.starts_with("filter");
    if pairs.iter().any(is_view) {
        return None;
    }
    let query = pairs.join("&");
    url.set_query(Some(query.as_str()).filter(|query| !query.is_empty()));
    Some(url)
}

/// Whether the query selects a page, as `?id=12` does, and not a part of a list.
pub fn query_names_page(url: &Url) -> bool {
    let is_number = |value: &str| value.parse::<u64>().is_ok();
    let names_page = |name: &str, value: &str| match name {
        "page" | "s" => !is_number(value),
        _ => name.ends_with("id") || is_in(PAGE_NAMES, name),
    };
    let is_paged = url.query_pairs().any(|(name, value)| name == "page" && is_number(&value));
    !is_paged && url.query_pairs().any(|(name, value)| names_page(&plain(&name), &value))
}

/// Whether the address names a document whose links are not followed.
pub fn is_file(url: &Url) -> bool {
    matches!(extension(url).as_str(), "pdf" | "docx")
}

pub fn is_home(url: &Url) -> bool {
    without_index(url.path()) == "/" && url.query().is_none()
}

pub fn without_index(path: &str) -> &str {
    let folder = ["index.html", "index.htm", "index.php"].into_iter().find_map(|index| path.strip_suffix(index));
    folder.filter(|folder| folder.ends_with('/')).unwrap_or(path)
}

/// Replaces percent escapes.
pub fn decode(text: &str) -> String {
    percent_encoding::percent_decode_str(text).decode_utf8_lossy().into_owned()
}

/// Whether a list of words, separated by spaces, has this one.
pub fn is_in(list: &str, word: &str) -> bool {
    list.split(' ').any(|known| known == word)
}

/// `/help/faq` is a page in `/help/`, unless it links to pages below itself. `/help` is always a folder.
fn folder_of(url: &Url, links: &[Url]) -> String {
    let (parent, name) = url.path().rsplit_once('/').unwrap_or_default();
    let own = format!("{}/", url.path());
    let has_children = links.iter().any(|link| link.path().starts_with(&own));
    let is_folder = !name.is_empty() && (has_children || parent.is_empty() && !name.contains('.'));
    if is_folder { own } else { format!("{parent}/") }
}

fn is_under(url: &Url, folder: &str) -> bool {
    decode(&format!("{}/", url.path())).starts_with(&decode(folder))
}

fn is_personal(path: &str) -> bool {
    let stem = |segment: &str| plain(segment.split('.').next().unwrap_or_default());
    let names: Vec<String> = without_index(path).split('/').filter(|it| !it.is_empty()).map(stem).collect();
    let Some((page, folders)) = names.split_last() else { return false };
    let has_folder = |list: &str| folders.iter().any(|name| is_in(list, name));
    !has_folder(HELP_FOLDERS) && (is_in(PERSONAL_PAGES, page) || has_folder(PERSONAL_FOLDERS))
}

fn is_same_website(one: &Url, other: &Url) -> bool {
    let site = |url: &Url| url.host_str().map(|host| (host.trim_start_matches("www.").to_owned(), url.port()));
    site(one) == site(other) && [one, other].iter().all(|url| matches!(url.scheme(), "http" | "https"))
}

/// Both URLs must be on the same website.
fn with_origin(url: &Url, origin: &Url) -> Option<Url> {
    let mut moved = url.clone();
    moved.set_scheme(origin.scheme()).ok()?;
    moved.set_host(origin.host_str()).ok()?;
    Some(moved)
}

fn extension(url: &Url) -> String {
    let name = url.path().rsplit('/').next().unwrap_or_default();
    name.rsplit_once('.').map_or("", |(_, extension)| extension).to_ascii_lowercase()
}

/// Returns a name in lower case, without hyphens and underscores.
fn plain(name: &str) -> String {
    name.to_ascii_lowercase().replace(['-', '_'], "")
}
