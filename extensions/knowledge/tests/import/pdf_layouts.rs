//! Tables and numbered headings in PDF files.

use crate::{check, read_fetched};
use knowledge::fuzzing::documents::pdf;

/// A position and the text there.
type Text<'a> = (u32, u32, &'a str);

const ENTRIES: [&str; 3] = [
    "Open? [Open?] Yes.",
    "Can I pay in Euros? [Can I pay in Euros?] We accept Euros, Pounds and Dollars at the daily rate.",
    "Free? [Free?] No.",
];
const ANSWER: [&str; 4] = ["We accept Euros,", "Pounds and", "Dollars at the", "daily rate."];

fn page(texts: &[Text<'_>]) -> String {
    texts.iter().map(|(x, y, text)| format!("BT /R 12 Tf {x} {y} Td ({text}) Tj ET ")).collect()
}

/// The cells of a table, whose long question is this far below the top of its row.
fn table(offset: u32) -> Vec<Text<'static>> {
    let mut texts = vec![(72, 720, "Question"), (250, 720, "Answer"), (72, 700, "Open?"), (250, 700, "Yes.")];
    texts.extend([(72, 680 - offset, "Can I pay in"), (72, 666 - offset, "Euros?")]);
    texts.extend((0..).zip(ANSWER).map(|(at, text)| (250, 680 - 14 * at, text)));
    texts.extend([(72, 618, "Free?"), (250, 618, "No.")]);
    texts
}

#[test]
fn each_row_of_questions_is_an_entry_in_any_drawing_order_and_alignment() {
    for offset in [0, 7, 14, 28] {
        let mut texts = table(offset);
        check("a.pdf", pdf(&[&page(&texts)]), &ENTRIES, &[]);
        texts.sort_by_key(|(x, ..)| *x);
        check("a.pdf", pdf(&[&page(&texts)]), &ENTRIES, &[]);
        texts.sort_by_key(|(_, y, _)| std::cmp::Reverse(*y));
        check("a.pdf", pdf(&[&page(&texts)]), &ENTRIES, &[]);
    }
}

#[test]
fn a_row_can_continue_on_the_next_page() {
    let texts = table(0);
    let (first, second) = texts[2..].split_at(6);
    let after = [(72, 580, "Prices include taxes.")];
    let file = pdf(&[&page(first), &(page(second) + &page(&after))]);
    check("a.pdf", file, &[&ENTRIES[..], &["a [] Prices include taxes."]].concat(), &["LLM uses: 1"]);
    let cut = [(72, 720, "euros?"), (250, 720, "and Dollars.")];
    let file = pdf(&[&(page(&texts[..5]) + &page(&texts[6..7])), &page(&cut)]);
    check("a.pdf", file, &[ENTRIES[0], "Can I pay in euros? [Can I pay in euros?] We accept Euros, and Dollars."], &[]);
}

#[test]
fn last_lines_that_differ_only_in_digits_are_not_footers() {
    let rows = |[first, answer, second]: [&'static str; 3], end| {
        page(&[(72, 720, first), (250, 720, answer), (72, 690, second), (250, 690, "It costs"), (250, 676, end)])
    };
    let file = pdf(&[&rows(["Open?", "Yes.", "Tea?"], "3 euros."), &rows(["Late?", "No.", "Cake?"], "5 euros.")]);
    let entries =
        ["Open? [Open?] Yes.", "Tea? [Tea?] It costs 3 euros.", "Late? [Late?] No.", "Cake? [Cake?] It costs 5 euros."];
    check("a.pdf", file, &entries, &[]);
    let text = |y, question, end| page(&[(72, y, question), (72, y - 14, end)]);
    let file = pdf(&[&text(720, "Tea?", "3 euros."), &text(500, "Cake?", "5 euros.")]);
    check("a.pdf", file, &["Tea? [Tea?] 3 euros.", "Cake? [Cake?] 5 euros."], &[]);
}

#[test]
fn two_columns_of_running_text_are_not_a_table() {
    let column = |x, lines: [&'static str; 4]| (0..).zip(lines).map(move |(at, text)| (x, 720 - 14 * at, text));
    let texts = column(72, ["A?", "One.", "B?", "Two."]).chain(column(300, ["C?", "Three.", "D?", "Four."]));
    let file = pdf(&[&page(&texts.collect::<Vec<_>>())]);
    check("a.pdf", file, &["A? [A?] One.", "B? [B?] Two.", "C? [C?] Three.", "D? [D?] Four."], &[]);
}

#[test]
fn a_comparison_keeps_its_rows_and_gets_a_warning() {
    let rows = [["Plan", "Basic", "Plus"], ["Illness", "yes", "yes"], ["Dental", "no", "yes"]];
    let cells =
        (0..).zip(rows).flat_map(|(y, row)| (0..).zip(row).map(move |(x, it)| (72 + 150 * x, 700 - 20 * y, it)));
    let file = page(&[(72, 714, "What is covered?")]) + &page(&cells.collect::<Vec<_>>()).replace("/R", "/B");
    let entry = "What is covered? [What is covered?] - Plan | Basic | Plus\n- Illness | yes | yes\n- Dental | no | yes";
    check("a.pdf", pdf(&[&file]), &[entry], &["page 1: a table was read line by line"]);
}

#[test]
fn numbered_chinese_lines_are_headings_unless_they_are_steps() {
    let read = |lines: &str| {
        let hex = |line| encoding_rs::GBK.encode(line).0.iter().map(|byte| format!("{byte:02X}")).collect::<String>();
        let shown: String = lines.split('|').map(|line| format!("<{}> ' ", hex(line))).collect();
        let entries = read_fetched(pdf(&[&format!("BT /G 12 Tf 14 TL 72 720 Td {shown} ET")])).1;
        entries.iter().map(|entry| entry.split_once(" [").unwrap().1.to_owned()).collect::<Vec<_>>()
    };
    let steps = "1. 打开电源|2. 按下按钮|即可使用。";
    let expected = ["安装] 1. 打开电源\n2. 按下按钮\n即可使用。", "保修] 保修一年。"];
    for [first, second] in [["第一章 ", "第二章 "], ["一、", "二、"], ["1.1 ", "1.2 "]] {
        assert_eq!(read(&format!("{first}安装|{steps}|{second}保修|保修一年。")), expected);
    }
    assert_eq!(read("1. 安装|请先充电。|2. 保修|保修一年。"), ["安装] 请先充电。", expected[1]]);
}
