//! Tests that the egress guard cannot be tricked by the spelling of an address.

use super::*;

fn check(url: &str) -> Result<(), String> {
    let url: Url = url.parse().map_err(|_| "no URL".to_owned())?;
    Allowed::default().check(&url).map_err(str::to_owned)
}

#[test]
fn disguised_private_addresses_are_rejected() {
    for url in [
        "http://127.0.0.1/",
        "http://127.1/",
        "http://0x7f.1/",
        "http://0177.0.0.1/",
        "http://2130706433/",
        "http://0x7f000001/",
        "http://0/",
        "http://127.0.0.1./",
        "http://\u{ff11}\u{ff12}\u{ff17}.0.0.1/",
        "http://%31%32%37.0.0.1/",
        "http://169.254.169.254/latest/meta-data/",
        "http://0xa9fea9fe/",
        "http://2852039166/",
        "http://168.63.129.16/",
        "http://100.100.100.200/",
        "http://10.0.0.1/",
        "http://172.31.255.255/",
        "http://192.168.0.1/",
        "http://224.0.0.1/",
        "http://255.255.255.255/",
        "http://[::1]/",
        "http://[::]/",
        "http://[::ffff:127.0.0.1]/",
        "http://[::ffff:a9fe:a9fe]/",
        "http://[::127.0.0.1]/",
        "http://[64:ff9b::7f00:1]/",
        "http://[64:ff9b:1::a9fe:a9fe]/",
        "http://[2002:7f00:1::]/",
        "http://[2002:a9fe:a9fe::]/",
        "http://[2001:0:4136:e378:8000:63bf:3fff:fdd2]/",
        "http://[fe80::1]/",
        "http://[fc00::1]/",
        "http://[fd00:ec2::254]/",
        "http://[ff02::1]/",
        "http://[2001:db8::1]/",
    ] {
        assert!(check(url).is_err(), "{url}");
    }
}

#[test]
fn other_schemes_and_credentials_in_urls_are_rejected() {
    for url in [
        "file:///etc/passwd",
        "gopher://example.com/",
        "ftp://example.com/",
        "http://example.com@127.0.0.1/",
        "http://user:secret@example.com/",
        "http://",
        "//example.com/",
        "javascript:alert(1)",
    ] {
        assert!(check(url).is_err(), "{url}");
    }
}

#[test]
fn public_addresses_and_configured_networks_are_allowed() {
    let public =
        ["https://example.com/hook", "http://8.8.8.8/", "http://[2606:4700::1]:8443/", "http://1.1.1.1:80/x?y"];
    // DNS64 writes 8.8.8.8 like this for machines without IPv4.
    for url in public.into_iter().chain(["http://[64:ff9b::808:808]/"]) {
        assert_eq!(check(url), Ok(()), "{url}");
    }
    let intranet = Allowed::new(vec!["10.20.0.0/16".parse().unwrap(), "fd12::/16".parse().unwrap()]);
    let is_allowed = |url: &str| intranet.check(&url.parse().unwrap()).is_ok();
    assert!(
        is_allowed("http://10.20.3.4/") && is_allowed("http://[::ffff:10.20.3.4]/") && is_allowed("http://[fd12::1]/")
    );
    assert!(!is_allowed("http://10.21.3.4/") && !is_allowed("http://127.0.0.1/") && !is_allowed("http://[fd13::1]/"));
}

#[test]
fn https_is_required_outside_configured_networks() {
    let allowed = Allowed::new(vec!["127.0.0.0/8".parse().unwrap()]);
    let is_allowed = |url: &str| allowed.check_secure(&url.parse().unwrap()).is_ok();
    assert!(
        is_allowed("https://push.example.com/a")
            && is_allowed("http://127.0.0.1:8080/a")
            && is_allowed("https://8.8.8.8/")
    );
    assert!(
        !is_allowed("http://push.example.com/a") && !is_allowed("http://8.8.8.8/") && !is_allowed("https://10.0.0.1/")
    );
}

#[tokio::test]
async fn name_that_resolves_to_loopback_is_not_dialed() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let egress = Egress::new(Allowed::new(Vec::new()), Redirects::Never).unwrap();
    for host in ["localhost", "LOCALHOST", "localhost."] {
        let url: Url = format!("http://{host}:{port}/").parse().unwrap();
        let failed = egress.post(url, HeaderMap::new(), "{}").await.unwrap_err();
        // The name with a trailing dot is resolved by DNS, which may be unavailable on the test machine.
        assert!(failed.why == NOT_ALLOWED || host.ends_with('.'), "{host}: {}", failed.why);
    }
    let accepted = tokio::time::timeout(Duration::from_millis(50), listener.accept()).await;
    assert!(accepted.is_err(), "the listener received a connection");
}

#[test]
fn redirect_keeps_the_origin_only_for_a_new_path_or_an_https_upgrade() {
    for (from, to, expected) in [
        ("https://a.example/1", "https://a.example:443/2", true),
        ("http://a.example:8080/1", "http://a.example:8080/2", true),
        ("http://a.example/", "https://a.example/", true),
        ("https://a.example/", "http://a.example/", false),
        ("https://a.example/", "https://a.example:8443/", false),
        ("http://a.example:8080/", "https://a.example/", false),
        ("https://a.example/", "https://b.a.example/", false),
    ] {
        assert_eq!(keeps_origin(&from.parse().unwrap(), &to.parse().unwrap()), expected, "{from} to {to}");
    }
}

#[test]
fn retry_after_is_parsed_and_capped() {
    let headers = |value: &str| HeaderMap::from_iter([(RETRY_AFTER, value.parse().unwrap())]);
    let now = SystemTime::UNIX_EPOCH + Duration::from_secs(784_111_777);
    let wait = |status: u16, value: &str| {
        retry_after_of(StatusCode::from_u16(status).unwrap(), &headers(value), now).as_secs()
    };
    assert_eq!((wait(429, "7"), wait(503, " 8 "), wait(503, "999999")), (7, 8, 3_600));
    assert_eq!((wait(500, "7"), wait(429, "soon"), wait(429, "-1")), (0, 0, 0));
    assert_eq!((wait(503, "Sun, 06 Nov 1994 08:50:37 GMT"), wait(429, "Sun, 06 Nov 1994 08:40:37 GMT")), (60, 0));
}

#[test]
fn network_can_be_allowed_for_a_single_site() {
    let allowed = Allowed::new(vec!["shop=10.1.0.0/16".parse().unwrap(), "10.2.0.7".parse().unwrap()]);
    let (shop_only, for_all_sites) = ("http://10.1.0.1/".parse().unwrap(), "http://10.2.0.7/".parse().unwrap());
    assert!(
        allowed.check(&shop_only).is_err()
            && allowed.check(&for_all_sites).is_ok()
            && allowed.of_site("other").is_none()
    );
    let shop = allowed.of_site("shop").unwrap();
    assert!(shop.check(&shop_only).is_ok() && shop.check(&for_all_sites).is_ok());
    for wrong in ["", "shop", "shop=", "10.1.0.0/33", "shop=a/8"] {
        assert!(wrong.parse::<AllowedNet>().is_err(), "{wrong}");
    }
}
