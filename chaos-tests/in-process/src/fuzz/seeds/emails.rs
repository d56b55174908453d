//! Seeds for inbound e-mail: replies as mail clients write them, both raw and in the mail providers' formats.

const QUOTED: &str = "Blue.\n-- \nAda\n\nOn 3 Nov, Shop <\ndesk@shop.example> wrote:\n> Shop, 3 November 2025, 09:04\n> Red or blue?\n\
> https://shop.example/v1/unsubscribe/00000000000000000000000000000000?key=0707\n";
const OUTLOOK: &str = "好的&nbsp;\n_____\nVon: Shop <desk@shop.example>\nGesendet: Montag\n\nShop 3 November 2025 09:04\nRed or blue?\nRed\n";
const HTML: &str = "<style>p{}</style><p>Hi &amp; <a href=\"https://a.example\">here</a></p><table><tr><td>1<td>2</table>\
<blockquote><pre>Red or\nblue?</pre></blockquote><img alt=\"🙂\" src=\"data:image/png;base64,AA\"><!-- x -->";
const AUTHENTICATION: &str = "Authentication-Results: mx.shop.example (a (b)); dmarc=pass header.from=example.org";

pub fn emails() -> Vec<Vec<u8>> {
    let zero = "a".repeat(26);
    let header =
        format!("From: Ada <ada@example.org>\nTo: r+{zero}-{zero}@shop.example\nMessage-ID: <1@example.org>\n");
    let bodies = [
        format!("Content-Type: text/plain; format=flowed; delsp=yes\n\n{QUOTED}"),
        format!("X-Mailer: QQMail\nContent-Type: text/plain; charset=gb18030\n\n{OUTLOOK}"),
        format!("Content-Type: text/html\n\n{HTML}"),
        format!(
            "Content-Type: multipart/mixed; boundary=m\n\n--m\nContent-Type: multipart/alternative; boundary=a\n\n\
             --a\nContent-Transfer-Encoding: quoted-printable\n\nGr=FC=DFe=\n \n--a\nContent-Type: text/html\n\n{HTML}\n--a--\n\
             --m\nContent-Type: text/csv; name*0*=utf-8''a%20; name*1=b.csv\nContent-Transfer-Encoding: base64\n\nMSwyCg==\n\
             --m\nContent-Type: message/rfc822\n\nContent-Type: message/rfc822\n\nSubject: =?utf-8?b?5aW9?=\n\nHi\n--m--\n"
        ),
    ];
    let mut seeds: Vec<String> = bodies.iter().map(|body| format!("{header}{body}").replace('\n', "\r\n")).collect();
    let encoded: String = seeds[0].bytes().map(|byte| format!("%{byte:02X}")).collect();
    seeds.push(format!("recipient=r&body-mime={encoded}"));
    seeds.push(format!("--form\r\nContent-Disposition: form-data; name=\"email\"\r\n\r\n{}\r\n--form--\r\n", seeds[3]));
    seeds.push(format!("{AUTHENTICATION}\r\n{}", seeds[0]));
    seeds.into_iter().map(String::into_bytes).collect()
}
