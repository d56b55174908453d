//! Examples that the rules must accept, and similar ones that they must not.

use super::*;

/// Checks messages that are separated by `|`, and reports all failures at once.
fn check(rule: fn(&str) -> bool, accepted: &str, rejected: &str) {
    let missed: Vec<_> = accepted.split('|').filter(|text| !rule(text)).collect();
    let false_alarms: Vec<_> = rejected.split('|').filter(|text| rule(text)).collect();
    assert_eq!((missed, false_alarms), (vec![], vec![]));
}

#[test]
fn requests_for_a_human_are_recognized() {
    check(
        requests_human,
        "Talk to a person|real person|agent please|AGENT!!!|Can I talk to a human?|human|I need a human|\
         I'd like to speak with someone about my order|connect me to an agent|get me your manager|customer service|\
         This doesn't help. Live agent, please|is there someone I can talk to|I don't want a bot, I want a human|\
         why can't I talk to a person|transfer me to support|\
         representative representative|ｈｕｍａｎ|no I want a real person|\
         转人工|人工|人工客服|找客服|轉人工|我要找真人|請幫我轉接客服|转 人 工|人工人工人工|客服|有人工吗|\
         不要机器人，转人工|能不能转人工|我想和真人聊|怎么转人工啊|叫你们经理来|联系客服|contact support|\
         I need an agent right now|I need a human being|I'd like to speak to a member of staff|\
         I don't want to talk to a bot|I want customer service",
        "is this bag for one person|travel agent discount|I don't need a human|no need to talk to an agent|\
         I do not want to speak to a real person|what's the price per person|I need a 2 person tent|\
         I need a person tent|is it real human hair|can I transfer to someone else|what are your customer service hours|\
         Can someone else pick it up?|are you a real person?|I made a transfer to someone|你是人工客服吗|\
         my user agent is Firefox|I was talking to an agent yesterday about sizes|\
         人工智能|人工费|不用转人工|不需要人工客服|不用轉人工|要人工费吗|你是人工智能吗|这是人工合成的吗|客服几点上班|\
         客服电话是多少|有没有真人试穿图|客服你好，运费多少|客服，运费多少|我跟客服说过了|工人工资|\
         需要人工充气吗|Can I chat with people in the app?|How do I contact support by phone?|",
    );
}

#[test]
fn anger_is_recognized_but_problems_are_not() {
    check(
        is_upset,
        "This is ridiculous|I'm really angry|worst service ever|I will file a complaint|you are useless|wtf|\
         I’m so frustrated|Totally unacceptable.|refund me or I'll report you|this is a scam|I am fed up|😡|\
         气死我了|我要投诉|我要投訴你們|什么破东西|你们就是骗子|再不退款我打12315|服务态度太差了|垃圾客服|太過分了",
        "my item is broken|I'm not angry, just curious|I don't want to complain but it's late|is this a scam?|\
         I want a refund|not the worst service|It never arrived|will it hold in the worst weather|no complaints|\
         I'm not really upset|my name is Sue|东西坏了|我不是要投诉|没有生气|有垃圾袋吗|邮件在垃圾箱里|我要退款|\
         有什么破损可以退吗|订单号 9912315001|不会给差评的|透气性好吗|不满100包邮吗|漏气会报警吗|\
         我要报警器|It's a joke gift, can you wrap it?|",
    );
}

#[test]
fn lines_get_the_class_of_their_phrases() {
    use LineClass::*;
    for (class, lines) in [
        (
            Some(Opener),
            "hi|Hello there!|Good morning 👋|hiii|anyone there?|Hi, I have a question|/start|/start order_42",
        ),
        (Some(Opener), "在吗|你好，在嗎？|亲，在不在|您好呀|？|Hola|こんにちは"),
        (Some(Yes), "ok|great|👍|Yes, please|好的呢|嗯嗯|是的"),
        (Some(No), "no|none of these|thanks for nothing|Thanks, that didn't help|都不是"),
        (Some(Thanks), "Thank you so much!|ok thx|no thanks|Great, thanks for your help|好的谢谢|謝謝|嗯嗯，辛苦了"),
        (Some(Yes), "ok, take your time|没关系"),
        (Some(Thanks), "不过还是谢谢你|谢谢你这么耐心的解答"),
        (Some(Goodbye), "谢谢，有问题我再联系你"),
        (Some(Goodbye), "that's all I need|No, that is all I needed|I don't need anything else|好的，不打扰了"),
        (None, "all I need is a refund|that's all, but I need an invoice|现在吗"),
        (None, "thanks, it arrived broken|谢谢，东西坏了|谢谢，不过还是打不开"),
        (Some(Goodbye), "bye|thanks, that's all|再见"),
        (None, "hi, where is my order|high|there||thanks, but it's still broken|is it ok|ok 48213|no delivery date"),
        (None, "你好，怎么退货|你|谢谢，那运费呢|行李|wrong size|收到的坏了|可以退货吗"),
    ] {
        for line in lines.split('|') {
            assert_eq!(Phrases::default().classify(line).map(|found| found.class), class, "{line}");
        }
    }
}

#[test]
fn site_phrases_extend_and_override_built_in_ones() {
    let mut phrases = Phrases::default();
    assert!(phrases.add("Mitarbeiter bitte", LineClass::Person) && phrases.add("help", LineClass::Person));
    assert!(!phrases.add("!!", LineClass::Yes));
    for line in ["Hallo, Mitarbeiter bitte!", "help"] {
        assert_eq!(phrases.classify(line).map(|found| found.class), Some(LineClass::Person), "{line}");
    }
    assert_eq!(phrases.classify("help returns"), None);
    assert_eq!(phrases.classify("hi, returns").map(|found| found.rest), Some("returns".to_owned()));
}

#[test]
fn chinese_is_recognized_among_product_names() {
    check(
        is_chinese,
        "在吗|Ridgeline 2 多重|退貨|iPhone 15 Pro Max 有货吗|订单 PM-2026-0001",
        "|123|hello|What does 退货 mean on this label?|注文はどこですか|안녕하세요",
    );
}

fn detected_entities(text: &str, patterns: &[Pattern]) -> String {
    let mut pairs: Vec<_> = entities(text, patterns).iter().map(|(name, value)| format!("{name}={value}")).collect();
    pairs.sort();
    pairs.join("; ")
}

#[test]
fn built_in_entities_are_not_confused() {
    for (text, expected) in [
        ("Where is order #10423?", "order_number=10423"),
        ("my order number is PM-2026-03-14, thanks", "order_number=PM-2026-03-14"),
        ("it's #A10423", "order_number=A10423"),
        ("112-1234567-1234567", "order_number=112-1234567-1234567"),
        ("订单号：１３８００１３８０００", "order_number=13800138000"),
        ("訂單編號是20260314001，手機13800138000", "order_number=20260314001; phone=13800138000"),
        ("请打138 0013 8000找我", "phone=138 0013 8000"),
        ("call me at (555) 555-0100 on March 3rd", "date=March 3rd; phone=(555) 555-0100"),
        ("+49 30 5550 1000", "phone=+49 30 5550 1000"),
        ("座机010-55501000", "phone=010-55501000"),
        ("邮箱是13800138000@example.com。", "email=13800138000@example.com"),
        ("Write to ada.l+shop@mail.example.org.", "email=ada.l+shop@mail.example.org"),
        ("my order 2026-03-14 cost €1,289.50", "amount=€1,289.50; date=2026-03-14"),
        ("２０２６年３月１４日付了２８９元", "amount=289元; date=2026年3月14日"),
        ("三月五号花了两百块钱", "amount=两百块钱; date=三月五号"),
        ("订单1200元，12月3号下的", "amount=1200元; date=12月3号"),
        ("paid 54,90 EUR on 14.03.2026", "amount=54,90 EUR; date=14.03.2026"),
        ("I want to order 2 tents for 1.9 kg, these 2 may do", ""),
        ("快递单号 13800138000", ""),
        ("card 4111 1111 1111 1111", ""),
        ("see https://example.com/2026/03/14#12345", ""),
        ("SKU AB-2026-03-14, 我们一块去", ""),
    ] {
        assert_eq!(detected_entities(text, &[]), expected, "{text}");
    }
}

#[test]
fn patterns_override_built_in_entities() {
    let pattern = |name, regex| Pattern::new(name, regex).unwrap();
    let patterns = [pattern("order_number", r"PM\d+"), pattern("size", r"size (\w{1,20})|尺码：(\w+)")];
    assert_eq!(detected_entities("order 12345 or ＰＭ７７, size XL", &patterns), "order_number=PM77; size=XL");
    assert_eq!(detected_entities("尺码：大号", &patterns), "size=大号");
    let any = [pattern("any", "(?s).*")];
    assert_eq!(
        [detected_entities("", &any), detected_entities("a\nb", &any), detected_entities(&"a".repeat(201), &any)],
        ["", "", ""]
    );
}

#[test]
fn bad_patterns_are_refused_with_the_cause() {
    for (name, regex, message) in [
        ("", "a", "attribute name"),
        ("a", "", "1 to 1000 bytes"),
        ("a", "(a", "invalid: unclosed group"),
        ("a", "(?=a)", "look-around"),
        ("a", r"(\w{100}){100}", "too complex"),
        ("a", &format!(r"{}\w{{70}}", "(a?)".repeat(200)), "too complex"),
    ] {
        assert!(Pattern::new(name, regex).unwrap_err().contains(message), "{regex}");
    }
}
