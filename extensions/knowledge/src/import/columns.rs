//! Recognizes the names that people give to table columns and JSON fields.

use super::text::{self, regex};
use regex::{Regex, RegexSet};
use std::sync::LazyLock;

/// Maximum length of a column name, including any instructions in parentheses, in bytes.
const NAME_BYTES_MAX: usize = 400;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    Title,
    Question,
    /// Further phrasings of the question.
    Similar,
    Answer,
    /// The text of an article. It is the answer if there is no `Answer`.
    Content,
    On,
    /// Whether the entry is for agents only.
    AgentsOnly,
    /// Who can read the entry. Only values that mean "agents only" apply.
    Visibility,
    Category,
    /// Whether the help center shows the entry.
    Public,
    /// A row number, which is ignored without a warning.
    Id,
}

/// Expressions for names in the form of `text::key`. The first match wins.
const NAMES: [(Role, &str); 11] = [
    (
        Role::AgentsOnly,
        "agents?only|(?:is)?internal(?:only)?|(?:是否)?(?:[仅僅]限?(?:客服|坐席|[内內]部)|[内內]部)(?:可[见見])?",
    ),
    (Role::Visibility, "visibility|visibleto|可[见見](?:性|[范範][围圍])"),
    (Role::Category, "category|(?:[问問][题題]|知[识識]|所[属屬])?(?:分[类類]|[类類][别別])"),
    (Role::Public, "(?:is)?public|(?:是否)?公[开開]"),
    (Role::Id, "id|no|nr|num|number|index|序[号號]|[编編][号號]"),
    (
        Role::Title,
        "(?:entry|article|intent|faq)?(?:title|name)|entry|intent|subject|heading|(?:知[识識][点點]?|[问問][题題]|文章)?(?:[标標][题題]|名[称稱])|[条條]目|意[图圖](?:名[称稱])?|知[识識][点點]",
    ),
    (
        Role::Similar,
        "(?:similar|alternat(?:iv)?e|alt|other|related|additional|extended|sample|example|training|question)(?:questions?|phrasings?|phrases?|wordings?|variants?|variations?|utterances?)|similar|alternatives?|variants?|variations?|phrasings?|paraphrases?|utterances?|examples?|patterns?|synonyms?|aliases|(?:相似|[类類]似|[扩擴]展|其[他它]|同[义義]|相[关關])(?:[问問][题題法句]?|[说說]法)(?:列表)?|[问問]法",
    ),
    (
        Role::Question,
        "q|faq|query|queries|prompt|input|instruction|(?:customer|user|visitor|standard|main|primary|common|frequentlyasked|faq)?questions?(?:text)?|(?:[标標][准準]|常[见見]|[用客][户戶]|[顾顧]客|[买買]家|主)?(?:提?[问問][题題句法]?)(?:[内內]容|描述)?|fragen?|preguntas?|pergunta|質問",
    ),
    (
        Role::Answer,
        "a|ans|output|completion|solution|resolution|(?:bot|our|agent|standard|suggested|accepted|default|faq|short)?(?:answers?|reply|replies|responses?|r[eé]ponses?)(?:text|html|body|content)?|(?:[标標][准準]|[参參]考|[机機]器人|客服|默[认認]|自[动動]|[问問][题題]|文本)?(?:答案?|回答|解答|[回答][复覆復]|[话話][术術])(?:[内內]容|[话話][术術])?|解[决決](?:方案|方法|[办辦]法)|antwort(?:en)?|respuestas?|resposta",
    ),
    (Role::Content, "content|body|text|description|details|(?:知[识識]|文章)?[内內]容|正文"),
    (Role::On, "on|enabled|active|published|status|(?:是否)?(?:[启啟]用|生效)(?:[状狀][态態])?|[状狀][态態]"),
];

/// Returns the role of a name such as `Answer`, `相似问 2（选填）`, `question_en` or `问题 / Question`.
pub fn role(name: &str) -> Option<Role> {
    static ROLES: LazyLock<RegexSet> = LazyLock::new(|| {
        let suffix = "(?:[0-9]+|[一二三四五六七八九十]|en|zh|cn|zhcn|english|chinese|中文|英文|必填|选填)?";
        RegexSet::new(NAMES.map(|(_, names)| format!("^(?:{names}){suffix}$"))).expect("a test compiles the names")
    });
    static REMARK: LazyLock<Regex> = LazyLock::new(|| regex(r"(?s)[(（\[【\n].*"));
    if name.len() > NAME_BYTES_MAX || text::ends_with_question_mark(name) {
        return None;
    }
    let exact = |name: &str| ROLES.matches(&text::key(name)).iter().next().map(|at| NAMES[at].0);
    let short = REMARK.replace(name.trim(), "");
    exact(name).or_else(|| exact(&short)).or_else(|| {
        let (english, chinese): (String, String) = short.chars().partition(char::is_ascii);
        exact(&english).filter(|role| exact(&chinese) == Some(*role))
    })
}

/// Whether a name says "question" or "answer", unlike other names with their roles, such as `Input` or `Response`.
pub fn names_question_or_answer(name: &str) -> bool {
    static WORD: LazyLock<Regex> =
        LazyLock::new(|| regex("^q$|faq|question|answer|[问問答]|frage|antwort|pregunta|pergunta"));
    matches!(role(name), Some(Role::Question | Role::Similar | Role::Answer)) && WORD.is_match(&text::key(name))
}

/// Whether the value of an `On` column turns the entry off.
pub fn is_off(value: &str) -> bool {
    const OFF: &str = "0 n no false off disabled inactive draft archived unpublished 否 停用 禁用 关闭 關閉 草稿 未启用 已停用 已禁用 失效 下线";
    let value = text::key(value);
    OFF.split(' ').any(|word| word == value)
}

/// Whether the value of a `Public` column publishes the entry. An unknown value does not.
pub fn is_public(value: &str) -> bool {
    let value = text::key(value);
    "1 x y yes true public 是 公开 公開".split(' ').any(|word| word == value)
}

/// Whether the value of a column with this role restricts the entry to agents.
pub fn is_agents_only(role: Role, value: &str) -> bool {
    static INTERNAL: LazyLock<Regex> = LazyLock::new(|| {
        regex(
            "^(?:only)?(?:agents?|staff|internal|private)(?:only)?$|^(?:[仅僅]限?)?(?:客服|坐席|[内內]部|私有)(?:可[见見])?$",
        )
    });
    match role {
        Role::AgentsOnly => !matches!(value.trim(), "" | "-") && !is_off(value),
        Role::Visibility => INTERNAL.is_match(&text::key(value)),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn usual_columns_mark_entries_for_agents_only() {
        let is_internal = |(name, value)| is_agents_only(role(name).unwrap(), value);
        let internal =
            [("Visibility", "Agents only"), ("agents_only", "TRUE"), ("Internal", "x"), ("可见性", "仅客服")];
        assert_eq!(internal.map(is_internal), [true; 4]);
        let open = [("Visibility", "Bots and agents"), ("agents_only", "false"), ("Internal", ""), ("可见性", "公开")];
        assert_eq!(open.map(is_internal), [false; 4]);
    }
}
