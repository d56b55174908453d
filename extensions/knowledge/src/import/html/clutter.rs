//! Finds the parts of a web page that answer nothing: forms, lists of links, galleries, cards that advertise other
//! pages, and what visitors have written.

use crate::import::document::{Part, Parts};
use crate::import::text::{is_question, regex};
use crate::markdown::to_plain;
use regex::Regex;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::LazyLock;

/// A form with more text probably wraps the page's content. Unit: bytes.
const FORM_BYTES_MAX: usize = 1_000;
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
    pub fn open(&mut self, name: &str, input_type: &str, parts: usize) {
        match name {
            "form" if self.form.is_none() => self.form = Some((parts, false)),
            "input" if matches!(input_type, "email" | "password" | "search") => self.add_field(),
            "label" if self.form.is_some() => self.label = Some(parts),
            _ => {}
        }
    }

    /// Notes a field in which visitors type.
    pub fn add_field(&mut self) {
        self.form.iter_mut().for_each(|(_, has_field)| *has_field = true);
    }

    pub fn close(&mut self, name: &str, parts: usize) {
        self.link.take_if(|_| name == "a");
        if let Some(start) = self.label.take_if(|_| name == "label") {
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
        while self.forms.pop_if(|(form, _)| form.end > part).is_some() {}
    }

    /// Replaces forms and their labels with blank lines, so that the other parts keep their indexes.
    pub fn blank_forms(&self, parts: &mut Parts) {
        for (range, bytes_max) in &self.forms {
            if let Some(form) = parts.get_mut(range.clone()).filter(|form| text_bytes(form) <= *bytes_max) {
                blank(form);
            }
        }
    }

    /// Does the same with the other clutter.
    pub fn blank_out(&self, parts: &mut Parts) {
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
                self.blank_section(section, start)
            }
            start += section.len();
        }
    }

    /// A section is a heading with the text below it. `start` is the index of its first part.
    fn blank_section(&self, section: &mut [(usize, Part)], start: usize) {
        let link = |at: usize| self.links.get(&(start + at)).copied();
        let has_text = |part: &Part| matches!(part, Part::Line(_) | Part::Code(_) | Part::Table(_));
        let lines: Vec<usize> = (0..section.len()).filter(|at| has_text(&section[*at].1)).collect();
        let (is_answer, is_card) = match &section[0].1 {
            Part::Heading(_, text) if is_question(text) => (true, false),
            Part::Heading(level, _) => (false, *level > 1 && link(0) == Some(LinkKind::Page)),
            part => (matches!(part, Part::Question(_)), false),
        };
        if is_card && !lines.is_empty() && text_bytes(section) <= CARD_BYTES_MAX {
            return blank(section);
        }
        let is_link_list = !is_answer && lines.iter().all(|at| link(*at).is_some_and(|kind| kind != LinkKind::Other));
        for run in lines.chunk_by(|one, other| link(*one) == link(*other)) {
            let is_contents = link(run[0]) == Some(LinkKind::Anchor) && run.len() >= CONTENTS_LINKS_MIN;
            let is_gallery = link(run[0]) == Some(LinkKind::Image) && !is_answer;
            for &at in run {
                if is_link_list || is_contents || is_gallery || link(at).is_some() && is_control(&section[at].1) {
                    section[at].1 = Part::Blank;
                }
            }
        }
    }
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
