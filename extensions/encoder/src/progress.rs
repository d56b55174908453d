//! Reports the steps of an installation on standard error: a bar in a terminal, plain lines elsewhere.

use std::io::Write;

use indicatif::{HumanBytes, ProgressBar, ProgressDrawTarget, ProgressFinish, ProgressStyle};

/// Shorter steps finish too quickly for percentages to be useful in a log.
const PLAIN_PERCENT_BYTES_MIN: u64 = 32 << 20;

#[derive(Clone, Copy, PartialEq)]
pub enum Progress {
    Hidden,
    Bar,
    Lines,
}

impl Progress {
    pub fn on_stderr() -> Progress {
        if ProgressDrawTarget::stderr().is_hidden() { Progress::Lines } else { Progress::Bar }
    }

    /// Starts a step that processes `total_bytes`, if that number is known.
    pub fn step(self, label: &str, total_bytes: Option<u64>) -> Step {
        let mut bar = ProgressBar::hidden();
        match (self, total_bytes) {
            (Progress::Hidden, _) => {}
            (Progress::Bar, Some(total)) => {
                let style = ProgressStyle::with_template("{msg:30} [{wide_bar}] {bytes:>10}/{total_bytes:10} {eta:>3}");
                bar = ProgressBar::new(total)
                    .with_style(style.expect("the template is valid").progress_chars("=> "))
                    .with_message(label.to_owned())
                    .with_finish(ProgressFinish::Abandon);
            }
            (_, Some(total)) => print_line(&format!("{label} ({})", HumanBytes(total))),
            (_, None) => print_line(label),
        }
        let plain_total = total_bytes.filter(|total| self == Progress::Lines && *total >= PLAIN_PERCENT_BYTES_MIN);
        Step { bar, label: label.to_owned(), plain_total, printed_percent: 0 }
    }
}

pub struct Step {
    bar: ProgressBar,
    label: String,
    plain_total: Option<u64>,
    printed_percent: u64,
}

impl Step {
    pub fn advance(&mut self, bytes: u64) {
        self.bar.inc(bytes);
        let Some(total) = self.plain_total else { return };
        let percent = (self.bar.position() * 5 / total).min(5) * 20;
        if percent > self.printed_percent {
            self.printed_percent = percent;
            print_line(&format!("{}: {percent}%", self.label));
        }
    }

    pub fn finish(mut self) {
        let total = self.plain_total.or(self.bar.length()).unwrap_or(0);
        self.advance(total.saturating_sub(self.bar.position()));
    }
}

/// Unlike `eprintln!`, this does not panic when the reader of a pipe has exited.
fn print_line(line: &str) {
    let _ = writeln!(std::io::stderr(), "{line}");
}
