//! Generates chat messages and search queries in Chinese and English.
//! Invariant: the same seed generates the same texts.

use fastrand::Rng;

/// Number of different words in each language.
const VOCABULARY: usize = 40_000;
/// Words per message: `WORDS_MIN` plus a random number below `WORDS_MORE`.
const WORDS_MIN: u64 = 6;
const WORDS_MORE: u64 = 14;
/// Words with a rank below `COMMON` are common, those from `RARE_FROM` on are rare.
const COMMON: usize = 20;
const RARE_FROM: usize = 5_000;

const CHINESE: [&str; 48] = [
    "的", "我", "你", "了", "是", "请问", "订单", "退款", "什么", "时候", "可以", "谢谢", "没有", "收到", "快递",
    "已经", "客服", "商品", "发货", "申请", "付款", "地址", "修改", "取消", "优惠", "价格", "质量", "问题", "包裹",
    "物流", "帮忙", "查询", "今天", "明天", "昨天", "还是", "这个", "那个", "怎么", "支付", "账户", "密码", "手机",
    "号码", "颜色", "尺寸", "换货", "发票",
];
const ENGLISH: [&str; 48] = [
    "the",
    "i",
    "you",
    "to",
    "my",
    "is",
    "order",
    "refund",
    "please",
    "when",
    "parcel",
    "thanks",
    "have",
    "not",
    "delivery",
    "received",
    "account",
    "password",
    "address",
    "change",
    "cancel",
    "price",
    "shipping",
    "payment",
    "card",
    "charged",
    "twice",
    "today",
    "tomorrow",
    "yesterday",
    "still",
    "waiting",
    "problem",
    "quality",
    "size",
    "color",
    "return",
    "exchange",
    "invoice",
    "phone",
    "number",
    "help",
    "check",
    "status",
    "late",
    "broken",
    "missing",
    "wrong",
];

/// Generates messages from the words of two languages. The word of rank n is about 1/n as frequent as the first.
pub struct TextGenerator {
    chinese: Vec<String>,
    english: Vec<String>,
    /// Cumulative sums of 1/n.
    weights: Vec<f64>,
    rng: Rng,
}

impl TextGenerator {
    pub fn new(seed: u64) -> TextGenerator {
        let mut rng = Rng::with_seed(seed);
        let mut chinese: Vec<String> = CHINESE.map(str::to_owned).to_vec();
        let mut english: Vec<String> = ENGLISH.map(str::to_owned).to_vec();
        while chinese.len() < VOCABULARY {
            // Two of the first 3,000 characters of Unicode's CJK block, like names and products that no dictionary has.
            let word: String = (0..2).filter_map(|_| char::from_u32(0x4e00 + rng.u64(..3_000) as u32)).collect();
            chinese.push(word);
        }
        while english.len() < VOCABULARY {
            let syllables = 2 + rng.u64(..3);
            let syllable = |rng: &mut Rng| {
                let pick = |of: &'static [u8], rng: &mut Rng| char::from(of[rng.u64(..of.len() as u64) as usize]);
                [pick(b"bcdfghklmnprstvz", rng), pick(b"aeiou", rng)]
            };
            english.push((0..syllables).flat_map(|_| syllable(&mut rng)).collect());
        }
        let mut sum = 0.0;
        let weights = (1..=VOCABULARY).map(|rank| {
            sum += 1.0 / rank as f64;
            sum
        });
        TextGenerator { chinese, english, weights: weights.collect(), rng }
    }

    fn rank(&mut self) -> usize {
        let total = self.weights.last().copied().unwrap_or(1.0);
        let at = self.rng.f64() * total;
        self.weights.partition_point(|weight| *weight < at).min(VOCABULARY - 1)
    }

    /// Nearly half of the messages are Chinese, nearly half English, and one in ten mixes both.
    pub fn message(&mut self) -> String {
        let (kind, count) = (self.rng.u64(..20), WORDS_MIN + self.rng.u64(..WORDS_MORE));
        let mut text = String::new();
        for nth in 0..count {
            let rank = self.rank();
            let is_chinese = if kind < 2 { nth % 2 == 0 } else { kind < 11 };
            if is_chinese {
                text.push_str(&self.chinese[rank]);
                if self.rng.u64(..6) == 0 {
                    text.push('，');
                }
            } else {
                text.push_str(&self.english[rank]);
                text.push(' ');
            }
        }
        text
    }

    fn common(&mut self, is_chinese: bool) -> String {
        // Nobody searches for the most frequent words.
        let rank = 5 + self.rng.usize(..COMMON - 5);
        self.word(is_chinese, rank)
    }

    fn rare(&mut self, is_chinese: bool) -> String {
        let rank = RARE_FROM + self.rng.u64(..(VOCABULARY - RARE_FROM) as u64) as usize;
        self.word(is_chinese, rank)
    }

    fn word(&self, is_chinese: bool, rank: usize) -> String {
        if is_chinese { self.chinese[rank].clone() } else { self.english[rank].clone() }
    }

    /// Generates the text that somebody types into the search.
    pub fn query(&mut self, kind: &str, nth: usize) -> String {
        let is_chinese = kind.starts_with("Chinese") || kind.starts_with("both") && nth.is_multiple_of(2);
        let gap = if is_chinese { "" } else { " " };
        match kind.rsplit(' ').next().unwrap_or_default() {
            "commonest" => self.word(is_chinese, 0),
            "common" => self.common(is_chinese),
            "rare" => self.rare(is_chinese),
            "mixed" => format!("{}{gap}{}", self.common(is_chinese), self.rare(is_chinese)),
            "two" => format!("{}{gap}{}", self.common(is_chinese), self.common(is_chinese)),
            "phrase" => format!("\"{}{gap}{}\"", self.common(is_chinese), self.common(is_chinese)),
            "languages" => format!("{} {}", self.common(true), self.common(false)),
            _ => String::new(),
        }
    }
}
