//! Recognizes a request for a person, and anger. The rules prefer a miss to a false alarm, because a match
//! skips the knowledge base.

use super::{builtin, half_width, is_han};
use regex::Regex;
use std::sync::LazyLock;

/// Pairs of a traditional character and its simplified form, for the characters in the rules.
const SIMPLIFIED: &str = "轉转請请幫帮給给線线嗎吗務务員员聯联繫系絡络與与說说話话個个來来機机沒没別别無无須须費费時时間间幾几點点\
    麼么麽么這这們们經经專专溝沟對对換换電电訴诉氣气憤愤騙骗態态爛烂極极惡恶噁恶滿满協协監监師师報报評评離离譜谱過过夠够滾滚媽妈謝谢\
    囉啰嘍喽親亲問问審审養养鑽钻會会還还實实詐诈舉举煩烦號号見见勁劲裡里裏里準准備备為为體体驗验樣样應应該该\
    錯错確确認认瞭了諮咨詢询擾扰決决單单";

/// Matches a clause if `matches` finds something in it after the parts that `ignored` matches are removed.
struct Rule {
    matches: Regex,
    ignored: Regex,
}

impl Rule {
    fn new(matches: &[&str], ignored: &[&str]) -> Self {
        let compile = |parts: &[&str]| builtin(&format!("(?m){}", parts.join("|").replace("STAFF", STAFF)));
        Self { matches: compile(matches), ignored: compile(ignored) }
    }

    fn is_match(&self, clauses: &str) -> bool {
        self.matches.is_match(clauses) && self.matches.is_match(&self.ignored.replace_all(clauses, "_"))
    }
}

const STAFF: &str = "(?:human(?: being)?|person|people|agent|representative|rep|operator|advis[eo]r|manager|supervisor|\
    employee|staff|assistant|some(?:one|body)|any(?:one|body)|customer (?:service|support|care)|support|team)s?";

static PERSON: LazyLock<Rule> = LazyLock::new(|| {
    Rule::new(
        &[
            r"\b(?:talk|speak|chat|talking|speaking) (?:directly )?(?:to|with|2|w) (?:(?:an?|the|your|some|one of your|member of|real|live|actual|human|sales|service) )*STAFF\b",
            r"\b(?:(?:transfer|put|pass|switch|forward|hand) (?:me|us)|(?:^|please )transfer|(?:connect|escalate)(?: me| this| us)?)(?: through| over| in touch)? (?:to|with) (?:(?:an?|the|your|real|live|actual) )*STAFF\b",
            r"\b(?:real|live|actual|human) (?:human|person|agent|representative|rep|operator|support|help|assistance)s?\b",
            r"\b(?:want|need|prefer|like|get|give|get me|give me|reach) (?:an? |the |your )?(?:human(?: being)?|agent|representative|operator|manager|supervisor|person)(?: please| pls| now| right (?:now|away)| immediately| here| instead| asap| to (?:help|talk|speak)\b|$)",
            r"\b(?:is there|are there|any) (?:an? |any )?(?:human|agent)s?(?: there| here| available| online| around| i can\b|$)",
            r"\b(?:some(?:one|body)|a person|a human) (?:real\b|(?:i can|to) (?:talk|speak) (?:to|with)\b)",
            r"^(?:(?:please|pls|just|an?|human|agent|representative|operator) )*(?:human|agent|representative|operator|customer (?:service|support))(?: (?:please|pls|plz|now|thanks))*$",
            r"\A(?:a )?(?:person|rep|manager|supervisor|support|staff|live chat)(?:\s(?:please|pls|plz|now))*\z",
            r"^(?:please |i (?:want|need)(?: to)? |id like(?: to)? )?(?:(?:contact|reach) (?:customer )?(?:support|service)|customer (?:service|support))(?: please| now)?$",
            r"\b(?:dont|do not) (?:want to|wanna) (?:talk|speak|chat) (?:to|with) (?:an? |the |this )?(?:bot|chatbot|robot|machine|ai)\b",
            r"^(?:请|帮我)*联系(?:一下)?(?:在线)?客服$",
            r"(?:转|找|要|接|叫|换|切|呼叫|联系|来个|有没有)(?:接|到|成|一下|下|个|一个|你们的?)*(?:人工|真人|活人)",
            r"(?:人工|真人)(?:客服|服务|坐席|在线|在吗|在不在|在哪|呢|回复|接待)",
            r"(?:转|找|叫|呼叫|接通|要联系|想联系)(?:接|到|一下|下|个|一个|你们的?)*(?:在线)?(?:客服|专员|经理|主管|负责人|工作人员)",
            r"(?:跟|和|与|同)(?:真人|人工|客服|活人|人)(?:人员)?(?:说|聊|讲|谈|沟通|对话)",
            r"^(?:请|有)?(?:人工|真人)+(?:吗|啊|呀|吧|呢|谢谢)?$|\A(?:我要)?(?:客服\s?)+\z",
            r"(?:不要|不想|别)(?:跟|和|用)?机器人|转人$",
        ],
        &[
            r"\b(?:dont|do not|no need|never|not|without|didnt|wont)(?: (?:really|need|needs|want|wanna|have|to|for|trying|asking|looking|talk|speak|chat|talking|speaking|with|connect|transfer|me|an?|the|any|your|real|live|actual|human))* STAFF\b",
            // A question about the bot is not a request.
            r"\b(?:are you|you are|youre|is this|am i (?:talking|speaking|chatting) (?:to|with))(?: (?:really|an?|ai|bot|robot|computer|or|real|live|actual|human))* STAFF(?: real)?|(?:你|这)是(?:不是)?(?:机器人还是)?(?:真人|人工)(?:客服)?",
            r"\b(?:talk|speak|chat) (?:to|with) people (?:in|on|through|using)\b",
            r"\bno (?:(?:real|live) )?(?:human|agent|person)(?: agent)? (?:needed|necessary|required)",
            r"\b(?:i|we) (?:was|were|have been|already) (?:talking|speaking) (?:to|with)(?: (?:an?|the|your|real|live))* STAFF",
            r"\b(?:real|live) (?:human hair|person review)|STAFF (?:hours|discount|fee)s?\b|\bhuman (?:hair|resources)|\bto (?:an?|some) ?(?:other|one else|body else)",
            r"(?:不用|不要|不需要|不必|无需|无须|别|不想|不找|不转|不是要)(?:再|帮我|给我|转|接|找|叫|到|联系|跟|和)*(?:人工|真人|客服)(?:客服|服务)?",
            r"人工(?:智能|智慧|费|成本|合成|养殖|种植|钻|草|皮|色素|香精|添加|泪|耳蜗|湖|审核|制作|缝|打磨|安装|充气|打气|清洗|组装|操作|调节|搬运)|真人(?:秀|图|照|实拍|试穿|模特|发|版|比例|上身)",
            r"(?:人工|真人)?客服的?(?:电话|热线|邮箱|时间|几点|上班|下班|工作时间|什么时候)|人工服务的?(?:时间|几点)|(?:跟|和|找)客服(?:说|聊|沟通|确认|问)(?:过|好|了)",
        ],
    )
});

static UPSET: LazyLock<Rule> = LazyLock::new(|| {
    Rule::new(
        &[
            r"\b(?:furious|livid|outraged|outrageous|pissed|infuriating|unacceptable|disgraceful|disgusted|appalling|fed up|sick (?:and tired )?of (?:this|you|waiting)|had enough of)\b",
            r"\b(?:im|i am|we are|makes? me|making me|getting|so|very|really|extremely) (?:(?:so|very|really|extremely|getting|quite) )*(?:angry|mad|upset|frustrated|annoyed)\b",
            r"\b(?:very|extremely|so|really|deeply) (?:disappointed|unhappy|dissatisfied)\b",
            r"\b(?:this is|thats|that is|its|it is|absolutely|what) (?:(?:just|absolutely|so|totally|getting|a|total|complete) )*(?:ridiculous|joke|disgrace|scam|rip ?off|fraud)\b",
            r"\b(?:worst|terrible|horrible|awful|useless|pathetic|shitty|stupid) (?:customer )?(?:service|support|company|shop|store|experience|bot)\b",
            r"\b(?:you|youre|you are|your (?:customer )?service is|(?:this|your) (?:bot|company|shop) is) (?:(?:are|guys|all|so|a|completely|totally|absolutely|the) )*(?:useless|stupid|idiots?|incompetent|liars?|thieves|scammers?|terrible|awful|worst|suck)\b",
            r"\b(?:f+u+c+k\w*|wtf|bullshit|assholes?|piece of (?:shit|crap|junk|garbage)|screw you|scammed me|ripped me off)\b",
            r"\b(?:file|filing|make|making|lodge|submit|raise) an? (?:formal |official )?complaint\b|\b(?:want to|going to|will|ill|like to) complain\b",
            r"\b(?:sue you|suing you|report you|reporting you|legal action|(?:from|call|calling|contact|contacting) my (?:lawyer|attorney)|(?:see|take) you (?:in|to) court|trading standards|better business bureau)\b",
            r"\b(?:will|ill|going to) (?:leave|write|post) an? (?:bad|negative|1 star|one star) review|\bnever (?:buy|buying|order|ordering|shop|shopping) (?:from you|here|with you) again",
            r"气死|气炸|气人|(?:很|非常|太|特别|真|超)(?:生气|愤怒|气愤|恼火|火大|失望|不满)|忍无可忍|受够了|烦死|岂有此理|太(?:过分|离谱|差劲|坑)|失望透顶",
            r"(?:要|去|想|就|会|再|我)(?:投诉|举报|起诉|曝光|报警|给差评|差评)|(?:投诉|举报|起诉|曝光|告)你们|^(?:投诉|差评)+$|\b12315\b|消协|消保官|法院见|律师函",
            r"(?:什么|啥)(?:破|烂|垃圾|狗屁|态度)|(?:垃圾|破|烂)(?:店|客服|服务|公司|东西|玩意|机器人|平台|产品)|(?:真|太|是|都)垃圾|^垃圾$|(?:态度|服务|体验)(?:也|真的?|太|很|极|非常|这么|超)+(?:差|烂|恶劣)",
            r"骗子|骗钱|黑店|黑心商家|坑人|坑爹|欺诈消费者|欺骗消费者|他妈的|你妈的|^妈的|傻逼|傻b|煞笔|操你|草泥马|混蛋|滚蛋|^滚$|废物$|\btmd\b|再也不(?:会)?(?:在你们|来你们|买你们)",
        ],
        &[
            r"\b(?:not|dont|do not|never|isnt|wasnt|arent|wont|no need to|hate to)(?: (?:so|very|really|that|at all|even|want|mean|trying|going|to|be|sound|get|getting|an?|the|think|saying|this|is|its))* (?:angry|mad|upset|furious|frustrated|annoyed|disappointed|unhappy|complain|unacceptable|pissed|scam|worst|terrible|useless|sue|report|(?:file|make|filing|making) a complaint)\b",
            r"\b(?:is (?:this|it|that)|if (?:this is|its|it is)|whether (?:this is|its)) (?:an? )?(?:scam|fraud|unacceptable)|\bmad about (?:camping|hiking|your)|f+u+c+king (?:love|great|awesome|amazing|good)",
            r"(?:不是|没有|没|不会|不想|不用|不要|不打算|别|不)(?:要|想|来|去|很|太|在|给)*(?:生气|投诉|举报|差评|失望|不满|骗子|坑人|黑店|起诉)(?:你们)?",
            r"\bjoke (?:gift|present|book|item|toy|card|shop)s?\b|报警(?:器|灯|功能|装置|系统)",
            r"垃圾(?:袋|桶|箱|邮件|分类|短信|处理)|(?:什么|啥)破(?:损|洞|了)|(?:会|要|就|再)(?:曝光|报警)(?:吗|么|的|声|提示)|不满(?:[0-9一两三]|足|额)|骗子(?:短信|电话|冒充)|遇到骗子",
        ],
    )
});

/// Whether the visitor asks for a person.
pub fn requests_human(text: &str) -> bool {
    PERSON.is_match(&clauses(text))
}

/// Whether the visitor is clearly angry or threatens to complain. A report of a problem alone is not enough.
pub fn is_upset(text: &str) -> bool {
    UPSET.is_match(&clauses(text)) || text.contains(['🤬', '😡', '🖕'])
}

/// Returns one clause per line, in lower case and simplified Chinese, without punctuation. Single spaces separate
/// words.
pub(super) fn clauses(text: &str) -> String {
    let mut clauses = String::with_capacity(text.len());
    let mut separator = None;
    for c in text.chars().map(half_width) {
        match c {
            '\'' | '’' => {}
            '.' | ',' | '!' | '?' | ';' | '\n' | '。' | '、' | '…' => separator = Some('\n'),
            _ if !c.is_alphanumeric() => separator = separator.or(Some(' ')),
            _ => {
                let is_within_chinese = is_han(c) && clauses.ends_with(is_han);
                clauses.extend(separator.take().filter(|it| !(clauses.is_empty() || *it == ' ' && is_within_chinese)));
                clauses.push(simplified(c).to_ascii_lowercase());
            }
        }
    }
    clauses
}

fn simplified(c: char) -> char {
    static PAIRS: LazyLock<Vec<[char; 2]>> = LazyLock::new(|| {
        let mut pairs = SIMPLIFIED.chars().collect::<Vec<_>>().as_chunks().0.to_vec();
        pairs.sort_unstable();
        pairs
    });
    if c.is_ascii() { c } else { PAIRS.binary_search_by_key(&c, |pair| pair[0]).map_or(c, |at| PAIRS[at][1]) }
}
