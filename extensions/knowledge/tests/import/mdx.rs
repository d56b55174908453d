//! MDX, which documentation sites use.

use crate::check;

#[test]
fn mdx_keeps_the_content_of_components_without_their_tags() {
    let file = "import {\n  Note,\n} from '@site/parts';\nexport const a = {\n  b: 1,\n};\n\n## How do I pay?\n\n{/* ask Ada */}\n\n\
                <Note\n  icon={<Card />}\n>\nBy card, with `<Pay />`.\n</Note>\n\n\
                ## Where is it?\n\n<Tab label=\"Europe\">Two days.</Tab>\n";
    let entries =
        ["How do I pay? [How do I pay?] By card, with `<Pay />`.", "Where is it? [Where is it?] **Europe** Two days."];
    check("faq.mdx", file, &entries, &[]);
}

#[test]
fn mdx_keeps_the_text_after_an_unclosed_comment() {
    let file = "## How do I pay?\n\n{/* By card.\n";
    check("faq.mdx", file, &["How do I pay? [How do I pay?] {/* By card."], &[]);
}
