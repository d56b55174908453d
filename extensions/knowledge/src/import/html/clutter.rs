//! Finds the parts of a web page that answer nothing: forms, lists of links, galleries, cards that advertise other
//! pages, and what visitors have written.

use super::list_contains;
use crate::import::document::{Part, Parts};
use crate::import::text::{is_question, regex};
use crate::markdown::to_plain;
use regex::Regex;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::LazyLock;

/// A form with more text probably wraps the page's content. Unit: bytes.
const FORM_BYTES_MAX: usize = 1_000;
const BOXES: &str = "article aside blockquote div figure section";
/// A larger element with the class of reviews probably wraps the page's content. Unit: bytes.
const BOX_BYTES_MAX: usize = 3_000;
const BOX_DEPTH_MAX: usize = 8;
/// Fewer linked headings on a page are its own sections.
const CARDS_MIN: usize = 3;
/// The most text of a message such as "Your booking is confirmed", in bytes.
const RECEIPT_BYTES_MAX: usize = 600;
/// A longer label states a condition that visitors accept. Unit: bytes.
const LABEL_BYTES_MAX: usize = 60;
/// The most text below the heading of a card, in bytes.
const CARD_BYTES_MAX: usize = 400;
/// This many links in a row to places on the same page are a table of contents.
const CONTENTS_LINKS_MIN: usize = 3;
const CONTROL_BYTES_MAX: usize = 2_200;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum LinkKind {
    /// To a place on a page, or to a script.
    Anchor,
    /// To a page on the same site.
    Page,
    /// The description of an image.
    Image,
    Other,
}

#[derive(Default)]
pub struct Clutter {
    /// The open link.
    pub link: Option<LinkKind>,
    /// The kind of link that has all letters and digits of the current line.
    line_link: Option<LinkKind>,
    line_has_text: bool,
    /// The lines and headings that are only links, by the index of their part.
    links: BTreeMap<usize, LinkKind>,
    /// The first part of the open form, and whether visitors can type in that form.
    form: Option<(usize, bool)>,
    /// The number of open `BOXES`, and the depth and first part of those that hold reviews or a shop's filters.
    depth: usize,
    boxes: Vec<(usize, usize)>,
    closed_boxes: Vec<Range<usize>>,
    /// Whether a `fieldset` outside a form is open. Shops choose a product's variant with one.
    is_in_picker: bool,
    /// The first part of the open label.
    label: Option<usize>,
    /// The parts of forms and labels, and the most text with which they are clutter.
    forms: Vec<(Range<usize>, usize)>,
}

impl LinkKind {
    pub fn of(href: &str, base: &str) -> Option<LinkKind> {
        static FILE: LazyLock<Regex> =
            LazyLock::new(|| regex(r"(?i)\.(?:pdf|zip|docx?|xlsx?|exe|msi|dmg|apk|deb|gz)(?:$|\?)"));
        let host = |url: &str| url.split('/').nth(2).map(str::to_owned);
        let is_relative = !href.starts_with("//") && !href.split(['/', '?']).next()?.contains(':');
        Some(match href.trim() {
            "" => return None,
            _ if href.contains('#') && is_relative || href.starts_with("javascript:") => LinkKind::Anchor,
            _ if (is_relative || host(href) == host(base)) && !FILE.is_match(href) => LinkKind::Page,
            _ => LinkKind::Other,
        })
    }
}

impl Clutter {
    pub fn open(&mut self, name: &str, attribute: impl Fn(&str) -> String, parts: usize) {
        if list_contains(BOXES, name) {
            self.depth += 1;
            if self.boxes.len() < BOX_DEPTH_MAX && is_foreign_class(&attribute("class")) {
                self.boxes.push((self.depth, parts));
            }
        }
        match name {
            "form" if self.form.is_none() => self.form = Some((parts, false)),
            "input" if matches!(attribute("type").as_str(), "email" | "password" | "search") => self.add_field(),
            "fieldset" => self.is_in_picker = self.form.is_none(),
            "label" if self.form.is_some() => self.label = Some(parts),
            "label" | "legend" if self.is_in_picker => self.label = Some(parts),
            _ => {}
        }
    }

    /// Notes a field in which visitors type.
    pub fn add_field(&mut self) {
        self.form.iter_mut().for_each(|(_, has_field)| *has_field = true);
    }

    pub fn close(&mut self, name: &str, parts: usize) {
        self.link.take_if(|_| name == "a");
        self.is_in_picker &= name != "fieldset";
        if list_contains(BOXES, name) {
            self.closed_boxes
                .extend(self.boxes.pop_if(|(depth, _)| *depth == self.depth).map(|(_, start)| start..parts));
            self.depth = self.depth.saturating_sub(1);
        }
        if let Some(start) = self.label.take_if(|_| matches!(name, "label" | "legend")) {
            self.forms.push((start..parts, LABEL_BYTES_MAX));
        }
        if let Some((start, true)) = self.form.take_if(|_| name == "form") {
            self.forms.push((start..parts, FORM_BYTES_MAX));
        }
    }

    pub fn add_char(&mut self, c: char, starts_line: bool) {
        if starts_line {
            (self.line_link, self.line_has_text) = (None, false);
        }
        if c.is_alphanumeric() {
            self.line_link = self.link.filter(|_| !self.line_has_text || self.line_link.is_some());
            self.line_has_text = true;
        }
    }

    pub fn end_line(&mut self, part: usize) {
        self.links.extend(self.line_link.map(|kind| (part, kind)));
    }

    /// Call this when the parts from this index on are replaced.
    pub fn forget_from(&mut self, part: usize) {
        self.links.split_off(&part);
        while self.closed_boxes.pop_if(|range| range.end > part).is_some() {}
        while self.forms.pop_if(|(form, _)| form.end > part).is_some() {}
    }

    /// Replaces forms and their labels with blank lines, so that the other parts keep their indexes.
    pub fn blank_forms(&self, parts: &mut Parts) {
        for (range, bytes_max) in &self.forms {
            if let Some(form) = parts.get_mut(range.clone()).filter(|form| text_bytes(form) <= *bytes_max) {
                // A contact form often names the phone number.
                form.chunks_mut(1).filter(|part| !has_contact(&part[0].1)).for_each(blank);
            }
        }
    }

    /// Does the same with the other clutter.
    pub fn blank_out(&self, parts: &mut Parts) {
        for range in &self.closed_boxes {
            parts.get_mut(range.clone()).filter(|it| text_bytes(it) <= BOX_BYTES_MAX).into_iter().for_each(blank);
        }
        super::products::blank_widgets(parts);
        let is_linked = |(at, kind): &(&usize, &LinkKind)| {
            **kind == LinkKind::Page && matches!(parts.get(**at), Some((_, Part::Heading(..))))
        };
        let has_cards = self.links.iter().filter(is_linked).count() >= CARDS_MIN;
        let is_title = |part: &Part| matches!(part, Part::Heading(..) | Part::Question(_));
        let mut start = 0;
        let mut aside_level = None;
        for section in parts.chunk_by_mut(|_, (_, next)| !is_title(next)) {
            if let Part::Heading(level, text) = &section[0].1 {
                let outer = aside_level.filter(|outer| outer < level);
                aside_level = outer.or((*level > 1 && is_aside(text)).then_some(*level));
            }
            // Templates skip levels, so a question may follow that only seems to be part of the reviews.
            let is_faq = matches!(&section[0].1, Part::Question(_)) || is_faq_heading(&section[0].1);
            aside_level.take_if(|_| is_faq);
            if aside_level.is_some() {
                blank(section)
            } else {
                self.blank_section(section, start, has_cards)
            }
            start += section.len();
        }
    }

    /// A section is a heading with the text below it. `start` is the index of its first part.
    fn blank_section(&self, section: &mut [(usize, Part)], start: usize, has_cards: bool) {
        let link = |at: usize| self.links.get(&(start + at)).copied();
        let has_text = |part: &Part| matches!(part, Part::Line(_) | Part::Code(_) | Part::Table(_));
        let lines: Vec<usize> = (0..section.len()).filter(|at| has_text(&section[*at].1)).collect();
        let (is_answer, is_card) = match &section[0].1 {
            Part::Heading(_, text) if is_question(text) => (true, false),
            Part::Heading(level, _) => (false, *level > 1 && link(0) == Some(LinkKind::Page)),
            part => (matches!(part, Part::Question(_)), false),
        };
        if has_cards && is_card && !lines.is_empty() && text_bytes(section) <= CARD_BYTES_MAX || is_receipt(section) {
            return blank(section);
        }
        let is_link_list = !is_answer && lines.iter().all(|at| link(*at).is_some_and(|kind| kind != LinkKind::Other));
        for run in lines.chunk_by(|one, other| link(*one) == link(*other)) {
            let is_contents = link(run[0]) == Some(LinkKind::Anchor) && run.len() >= CONTENTS_LINKS_MIN;
            let is_gallery = link(run[0]) == Some(LinkKind::Image) && !is_answer;
            for &at in run {
                if is_link_list
                    || is_contents
                    || is_gallery
                    || link(at).is_some() && is_control(&section[at].1)
                    || !is_answer && is_leftover(&section[at].1)
                {
                    section[at].1 = Part::Blank;
                }
            }
        }
    }
}

/// Whether a class such as `pdp-review` or `facets__item` marks reviews, or the filters of a list of products.
fn is_foreign_class(classes: &str) -> bool {
    let mut words = classes.split(|c: char| !c.is_ascii_alphabetic());
    words.any(|word| list_contains("review reviews testimonial testimonials facet facets", word))
}

/// Whether a section is the message that a page hides until its form is sent.
fn is_receipt(section: &[(usize, Part)]) -> bool {
    static RECEIPT: LazyLock<Regex> = LazyLock::new(|| {
        regex(concat!(
            r"(?i)^\W*(?:thank(?:s| you)\b.*|(?:\w+ ){1,2}(?:confirmed|received|submitted|sent|successful)",
            r"|.{0,4}(?:提交|发送|支付|预约|报名)成功.*|感谢您的.*)\W*$"
        ))
    });
    static DONE: LazyLock<Regex> = LazyLock::new(|| {
        regex(r"(?i)\b(?:(?:has|have) been|we(?:['’]ve| have) received|be in touch|get back to you|thanks? )|已|尽快")
    });
    let reports = |(_, part): &(usize, Part)| matches!(part, Part::Line(text) if DONE.is_match(text));
    matches!(&section[0].1, Part::Heading(_, text) if RECEIPT.is_match(text) && !is_question(text))
        && text_bytes(section) <= RECEIPT_BYTES_MAX
        && section.iter().any(reports)
}

/// Whether a line is a step's number, a counter, a lone currency sign, or a form's error message.
fn is_leftover(part: &Part) -> bool {
    static LEFTOVER: LazyLock<Regex> = LazyLock::new(|| {
        regex(r"(?i)^(?:0[0-9]|[0-9]+ (?:of|/) [0-9]+|[$€£¥]|please (?:enter|select) (?:your|an?) [a-z ]{1,30}\.?)$")
    });
    matches!(part, Part::Line(text) if LEFTOVER.is_match(text))
}

fn has_contact(part: &Part) -> bool {
    static CONTACT: LazyLock<Regex> = LazyLock::new(|| regex(r"[0-9][-0-9 ()]{6,}[0-9]|\w@\w"));
    matches!(part, Part::Line(text) if CONTACT.is_match(text))
}

/// Whether a heading opens visitors' comments or reviews, or advertises other pages.
fn is_aside(heading: &str) -> bool {
    static ASIDE: LazyLock<Regex> = LazyLock::new(|| {
        regex(concat!(
            r"(?i)^(?:\d+ (?:comments?|responses?|replies|reviews?)\b.*|(?:comments|reviews) \(\d+\)|(?:customer|product) reviews",
            r"|testimonials|leave a (?:comment|reply)|related (?:items|products|posts|articles)|you (?:may|might) also like|recently viewed.*",
            r"|\d+ ?条评[论价]|(?:用户|商品|买家)评[论价]|发表评论|相关(?:商品|产品|文章|推荐)|猜你喜欢)\W*$"
        ))
    });
    ASIDE.is_match(heading)
}

fn is_faq_heading(part: &Part) -> bool {
    static FAQ: LazyLock<Regex> = LazyLock::new(|| regex(r"(?i)^(?:.* )?(?:faqs?|frequently asked.*)$|常见问题"));
    matches!(part, Part::Heading(_, text) if FAQ.is_match(text))
}

/// Whether a link's text is one of the usual controls of shops and manuals.
fn is_control(part: &Part) -> bool {
    static CONTROL: LazyLock<Regex> = LazyLock::new(|| {
        regex(concat!(
            r"(?i)^\W*(?:(?:edit|improve) (?:this|on) .*|(?:back|skip) to .*|add to .*|previous\b.*|next\b.*|quick view|share\b.*|tweet|pin it",
            r"|.*编辑此页.*|.*编辑本页.*|[上下]一[页篇].*|返回顶部|回到顶部|加入购物车)\W*$"
        ))
    });
    matches!(part, Part::Line(text) if text.len() <= CONTROL_BYTES_MAX && CONTROL.is_match(&to_plain(text)))
}

fn text_bytes(parts: &[(usize, Part)]) -> usize {
    let bytes = |(_, part): &(usize, Part)| match part {
        Part::Heading(_, text) | Part::Question(text) | Part::Line(text) | Part::Code(text) => text.len(),
        Part::Table(table) => table.rows.iter().flat_map(|row| &row.cells).map(|cell| cell.1.len()).sum(),
        Part::Blank | Part::End | Part::Break => 0,
    };
    parts.iter().map(bytes).sum()
}

fn blank(parts: &mut [(usize, Part)]) {
    parts.iter_mut().filter(|(_, part)| !matches!(part, Part::End)).for_each(|(_, part)| *part = Part::Blank);
}
