//! CSV and TSV, and the rules that all tables share.

use crate::{check, import};

pub const CSV: &str = "Title,Question,Similar question 1,Similar question 2,Answer,Enabled\r\n\
    Returns,Can I return it?,\"Refund?\r\nSend back|Swap?\",money back,\"Yes, within \"\"30\"\" days.\r\n- Free\",yes\r\n\
    Hours,When are you open?,,,9 to 6,no\r\n";

#[test]
fn phrasings_come_from_lines_pipes_and_columns() {
    let returns = "Returns [Can I return it?; Refund?; Send back; Swap?; money back] Yes, within \"30\" days.\n- Free";
    check("faq.csv", CSV, &[returns, "Hours [When are you open?] 9 to 6 (off)"], &[]);
    check("", "Answer,Question,Variants,,\nYes,Open?,a,b,c", &["Open? [Open?; a; b; c] Yes"], &[]);
}

#[test]
fn separators_and_names_do_not_change_the_result() {
    for file in [
        "Question,Answer\nOpen?,\"Yes, daily\"",
        "\u{feff}QUESTIONS ; Bot reply\r\n\r\nOpen? ; Yes, daily\r\n;\r\n",
        "No.\tq\ta\r1\tOpen?\tYes, daily\r",
        "sep=;\nFrage;Antwort\nOpen?;Yes, daily",
        "question|answer\nOpen?|Yes, daily",
        "Question,Answer\nOpen?\0,\"Yes, daily\0\"\0\n",
        "```csv\nQuestion,Answer\n<b>Open?</b>&nbsp;,\"Yes, daily\"\n```\n",
        "问题 / Question, 答案（必填）\nOpen?, \"Yes, daily\"\n问题 / Question, 答案（必填）",
    ] {
        for name in ["faq.csv", "faq.txt", "faq.xlsx", ""] {
            check(name, file, &["Open? [Open?] Yes, daily"], &[]);
        }
    }
}

#[test]
fn encodings_are_recognized() {
    let text = "標準問題,答案\n可以退貨嗎？,可以";
    let entries = ["可以退貨嗎？ [可以退貨嗎？] 可以"];
    for order in [u16::to_le_bytes, u16::to_be_bytes] {
        check("faq.csv", format!("\u{feff}{text}").encode_utf16().flat_map(order).collect::<Vec<u8>>(), &entries, &[]);
    }
    for encoding in [encoding_rs::GBK, encoding_rs::BIG5] {
        check("faq.csv", encoding.encode(text).0, &entries, &[encoding.name()]);
    }
    check("a.csv", b"Q,A\nCaf\xe9?,It\x92s \x805", &["Café? [Café?] It’s €5"], &["windows-1252"]);
    check("a.csv", b"\xef\xbb\xbfQ,A\na,b\xff", &["a [a] b\u{fffd}"], &["line 2: some characters"]);
    crate::check_refused("a.csv", b"Q\0,\0A\0\n\0a\0,\0b\0", "with text in UTF-8");
}

#[test]
fn rows_with_the_same_answer_or_title_are_merged() {
    check(
        "",
        "Q,A\nOpen?,Daily\nCost?,5\nHours?,Daily\nopen?,Daily",
        &["Open? [Open?; Hours?] Daily", "Cost? [Cost?] 5"],
        &[],
    );
    check("", "Title,Q,A\nT,a,x\n,b,\nU,c,x\nt,d,", &["T [a; b; d] x", "U [c] x"], &[]);
    check(
        "",
        "标准问,相似问,回复\n包邮吗,运费,包邮\n,邮费,\n,快递费,",
        &["包邮吗 [包邮吗; 运费; 邮费; 快递费] 包邮"],
        &[],
    );
}

#[test]
fn skipped_rows_and_columns_are_reported() {
    let file = "Shop FAQ,,\n\nQuestion,Answer,Owner\nOpen?,\"Yes\ndaily\",Ada\nCost?,,\n,Five,\nShip?,Yes, by post,Ada\n\"Why?,So,\nWho?,We,";
    check(
        "faq.csv",
        file,
        &["Open? [Open?] Yes\ndaily", "\"Why? [\"Why?] So", "Who? [Who?] We"],
        &[
            "line 9: a quotation mark",
            "line 1: skipped the heading \"Shop FAQ\"",
            "line 6: skipped, because \"Cost?\" has no answer",
            "line 7: skipped, because it has no question",
            "line 8: skipped, because it has more fields",
            "ignored column \"Owner\"",
        ],
    );
    let warnings = import("", format!("Q,A\na,b\n{}", "c,\n".repeat(150)).as_bytes()).unwrap().warnings;
    assert_eq!((warnings.len(), warnings[100].as_str()), (101, "further warnings: 50"));
}

#[test]
fn columns_are_guessed_without_a_header() {
    check(
        "a.txt",
        "refund\tYes\nhours\tDaily",
        &["refund [refund] Yes", "hours [hours] Daily"],
        &["column A was read as q"],
    );
    let file = "1;Shop;We open daily;When do you open?\n2;Shop;It costs five;Price?";
    let entries = ["When do you open? [When do you open?] We open daily", "Price? [Price?] It costs five"];
    check("a.csv", file, &entries, &["column D was read as questions and column C", "column A", "column B"]);
}

#[test]
fn each_language_of_a_bilingual_table_gets_its_entries() {
    check(
        "",
        "Question (EN),Answer (EN),问题,答案\nOpen?,Yes,营业吗,是",
        &["Open? [Open?] Yes", "营业吗 [营业吗] 是"],
        &[],
    );
}

#[test]
fn html_answers_are_converted_and_other_text_is_kept() {
    let file = "Title,Body\nHow do I pay?,<p>By <b>card</b></p>\nTags,Use <b> if a<b";
    check("", file, &["How do I pay? [How do I pay?] By **card**", "Tags [] Use <b> if a<b"], &["only an LLM uses: 1"]);
}

#[test]
fn names_are_valid_and_unique() {
    let long = "退".repeat(40);
    let file = format!("Q,A\nA/B?,1\na-b?,2\n...,3\n{long}一,4\n{long}二,5\n");
    let imported = import("", file.as_bytes()).unwrap();
    let names: Vec<_> = imported.entries.iter().map(|entry| entry.0.clone()).collect();
    let (first, second) = (format!("{}…", "退".repeat(32)), format!("{}… (2)", "退".repeat(29)));
    assert_eq!(names, ["A-B?", "a-b? (2)", "Untitled", &first, &second]);
    assert_eq!(imported.warnings.len(), 2);
}

#[test]
fn oversized_entries_are_reduced_with_a_warning() {
    let phrasings: Vec<_> = (0..250).map(|at| format!("q{at}")).collect();
    let answer = "A sentence. ".repeat(2_000);
    let file = format!("Q,A\n{},a\nLong?,{answer}\n{}|b,c", phrasings.join("|"), "x".repeat(1_001));
    let imported = import("", file.as_bytes()).unwrap();
    assert_eq!(imported.entries[0].1.questions, phrasings[..200]);
    let passages = imported.entries.iter().filter(|entry| entry.1.questions.is_empty());
    assert_eq!(passages.map(|entry| format!("{} ", entry.1.answer)).collect::<String>(), answer);
    for (warning, fragment) in imported.warnings.iter().zip(["skipped 50", "split into passages", "over 1000 bytes"]) {
        assert!(warning.contains(fragment), "{warning}");
    }
}
