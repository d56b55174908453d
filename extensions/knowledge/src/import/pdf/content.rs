//! Runs the text operators of content streams (section 9.4), and collects lines in the order in which they are drawn.

use super::font::Font;
use super::layout::{Jump, Line, is_unspaced};
use crate::import::{Collector, PIECE_BYTES_MAX, Result, too_long};
use hayro_syntax::content::UntypedIter;
use hayro_syntax::object::{Dict, Name, Object};
use hayro_syntax::page::{Page, Resources};
use std::collections::HashMap;
use std::rc::Rc;

/// Maximum nesting depth of forms.
const FORM_DEPTH_MAX: usize = 8;
/// Maximum number of saved graphics states.
const SAVED_MAX: usize = 256;
/// The narrowest gap that separates words, as a share of the font size.
const SPACE_MIN: f32 = 0.15;
/// The narrowest gap that can separate the cells of a table, and how many of them a line records.
const JUMP_MIN: f32 = 0.4;
const JUMPS_MAX: usize = 32;

type Matrix = [f32; 6];
const IDENTITY: Matrix = [1.0, 0.0, 0.0, 1.0, 0.0, 0.0];

#[derive(Default)]
pub struct Interpreter {
    pub lines: Vec<Line>,
    /// The number of characters that their font does not map to text.
    pub unknown: usize,
    /// Whether the content of a page is missing or cannot be unpacked.
    pub is_damaged: bool,
    /// Whether a page draws an image or a form.
    pub has_graphics: bool,
    page: usize,
    /// Fonts by the address of their dictionary.
    fonts: HashMap<usize, Rc<Font>>,
}

#[derive(Clone)]
struct State {
    transform: Matrix,
    text: Matrix,
    line: Matrix,
    font: Option<Rc<Font>>,
    size: f32,
    leading: f32,
    char_spacing: f32,
    word_spacing: f32,
    /// Word makes Chinese text bold by drawing its outline too.
    is_stroked: bool,
}

impl Interpreter {
    pub fn read_page(&mut self, number: usize, page: &Page<'_>, out: &mut Collector) -> Result {
        self.page = number;
        let Some(stream) = page.page_stream() else {
            self.is_damaged |= page.raw().contains_key("Contents");
            return Ok(());
        };
        let state = State {
            transform: IDENTITY,
            text: IDENTITY,
            line: IDENTITY,
            font: None,
            size: 0.0,
            leading: 0.0,
            char_spacing: 0.0,
            word_spacing: 0.0,
            is_stroked: false,
        };
        self.run(stream, page.resources(), state, 0, out)
    }

    fn run(
        &mut self,
        stream: &[u8],
        resources: &Resources<'_>,
        mut state: State,
        depth: usize,
        out: &mut Collector,
    ) -> Result {
        out.count(0, 1, stream.len())?;
        let (mut instructions, mut saved) = (UntypedIter::new(stream), Vec::new());
        while let Some(instruction) = instructions.next() {
            let operator: &[u8] = instruction.operator;
            let numbers: Vec<f32> = instruction.operands().filter_map(number).collect();
            match (operator, instruction.operands().next()) {
                (b"q", _) if saved.len() < SAVED_MAX => saved.push(state.clone()),
                (b"Q", _) => state = saved.pop().unwrap_or(state),
                (b"Tf", Some(Object::Name(name))) => {
                    state.font = resources.get_font(name).map(|font| self.font(&font));
                    state.size = numbers.first().copied().unwrap_or_default();
                }
                (b"Do", Some(Object::Name(name))) if depth < FORM_DEPTH_MAX => {
                    self.has_graphics = true;
                    self.run_form(name, resources, state.clone(), depth + 1, out)?;
                }
                (b"TJ", Some(Object::Array(items))) => {
                    for item in items.iter::<Object<'_>>() {
                        self.show(&item, &mut state, out)?;
                    }
                }
                (b"Tj" | b"'" | b"\"", _) => {
                    if operator != b"Tj" {
                        state.next_line(0.0, -state.leading);
                    }
                    if let Some(text) = instruction.operands().last() {
                        self.show(text, &mut state, out)?;
                    }
                }
                _ => state.change(operator, &numbers),
            }
        }
        Ok(())
    }

    fn run_form(
        &mut self,
        name: &Name<'_>,
        resources: &Resources<'_>,
        mut state: State,
        depth: usize,
        out: &mut Collector,
    ) -> Result {
        let Some(form) = resources.get_x_object(name) else { return Ok(()) };
        if form.dict().get::<Name<'_>>("Subtype").is_none_or(|kind| kind.as_str() != "Form") {
            return Ok(());
        }
        let Ok(stream) = form.decoded_data() else { return Ok(()) };
        state.transform = multiply(form.dict().get::<Matrix>("Matrix").unwrap_or(IDENTITY), state.transform);
        match form.dict().get::<Dict<'_>>("Resources") {
            Some(own) => self.run(&stream, &Resources::new(own), state, depth, out),
            None => self.run(&stream, resources, state, depth, out),
        }
    }

    fn font(&mut self, dictionary: &Dict<'_>) -> Rc<Font> {
        self.fonts.entry(dictionary.data().as_ptr().addr()).or_insert_with(|| Rc::new(Font::new(dictionary))).clone()
    }

    /// Draws a string, or moves back by a number of thousandths of the font size.
    fn show(&mut self, item: &Object<'_>, state: &mut State, out: &mut Collector) -> Result {
        let Object::String(string) = item else {
            state.advance(-number(item).unwrap_or_default() / 1_000.0 * state.size);
            return Ok(());
        };
        let Some(font) = state.font.clone() else {
            self.unknown += string.len();
            return Ok(());
        };
        let (left, y, size) = state.position();
        let run = font.decode(string.as_bytes());
        self.unknown += run.unknown;
        let spacing =
            run.glyphs as f32 * state.char_spacing + run.text.matches(' ').count() as f32 * state.word_spacing;
        state.advance(run.width / 1_000.0 * state.size + spacing);
        let is_bold = font.is_bold || state.is_stroked;
        let right = state.position().0;
        let piece = Line { page: self.page, text: run.text, size, is_bold, y, left, right, ..Line::default() };
        self.add(piece, font.has_widths, out)
    }

    /// Appends a piece of text to the last line, or starts a line with it.
    fn add(&mut self, piece: Line, is_exact: bool, out: &mut Collector) -> Result {
        out.count(0, 0, piece.text.len())?;
        let is_blank = piece.text.trim().is_empty();
        let continues =
            |line: &Line| line.page == piece.page && (line.y - piece.y).abs() < 0.6 * line.size.max(piece.size);
        match self.lines.last_mut().filter(|line| continues(line)) {
            Some(line) => {
                let gap = if is_exact { piece.left - line.right } else { (piece.left - line.right).abs() };
                let is_joined = line.text.ends_with(is_unspaced) && piece.text.starts_with(is_unspaced);
                if gap > piece.size * if is_joined { 1.0 } else { SPACE_MIN } {
                    line.text.push(' ');
                }
                if (piece.left - line.right).abs() > JUMP_MIN * piece.size && line.jumps.len() < JUMPS_MAX {
                    line.jumps.push(Jump { at: line.text.len(), from: line.right, left: piece.left, y: piece.y });
                }
                line.text.push_str(&piece.text);
                line.right = piece.right;
                if !is_blank {
                    (line.size, line.is_bold) = (line.size.max(piece.size), line.is_bold && piece.is_bold);
                }
                if line.text.len() > PIECE_BYTES_MAX {
                    return Err(too_long(format_args!("a line on page {}", piece.page)));
                }
            }
            None if is_blank => {}
            None => {
                out.count(1, 0, 0)?;
                self.lines.push(piece);
            }
        }
        Ok(())
    }
}

impl State {
    fn change(&mut self, operator: &[u8], numbers: &[f32]) {
        match (operator, numbers) {
            (b"cm", &[a, b, c, d, e, f]) => self.transform = multiply([a, b, c, d, e, f], self.transform),
            (b"BT", _) => (self.text, self.line) = (IDENTITY, IDENTITY),
            (b"Tm", &[a, b, c, d, e, f]) => (self.text, self.line) = ([a, b, c, d, e, f], [a, b, c, d, e, f]),
            (b"Td", &[x, y]) => self.next_line(x, y),
            (b"TD", &[x, y]) => {
                self.leading = -y;
                self.next_line(x, y);
            }
            (b"T*", _) => self.next_line(0.0, -self.leading),
            (b"TL", &[leading]) => self.leading = leading,
            (b"Tc", &[spacing]) => self.char_spacing = spacing,
            (b"Tw", &[spacing]) => self.word_spacing = spacing,
            (b"Tr", &[mode]) => self.is_stroked = mode as u8 == 2,
            _ => {}
        }
    }

    fn next_line(&mut self, x: f32, y: f32) {
        self.line = multiply([1.0, 0.0, 0.0, 1.0, x, y], self.line);
        self.text = self.line;
    }

    fn advance(&mut self, width: f32) {
        self.text = multiply([1.0, 0.0, 0.0, 1.0, width, 0.0], self.text);
    }

    /// Returns the position along and across the direction of writing, and the font size, in points.
    fn position(&self) -> (f32, f32, f32) {
        let [a, b, c, d, x, y] = multiply(self.text, self.transform);
        let scale = a.hypot(b).max(f32::MIN_POSITIVE);
        ((x * a + y * b) / scale, (y * a - x * b) / scale, (self.size * c.hypot(d)).abs())
    }
}

fn number(object: &Object<'_>) -> Option<f32> {
    if let Object::Number(number) = object { Some(number.as_f32()) } else { None }
}

fn multiply([a, b, c, d, e, f]: Matrix, m: Matrix) -> Matrix {
    let row = |x: f32, y: f32| (x * m[0] + y * m[2], x * m[1] + y * m[3]);
    let (first, second, third) = (row(a, b), row(c, d), row(e, f));
    [first.0, first.1, second.0, second.1, third.0 + m[4], third.1 + m[5]]
}
