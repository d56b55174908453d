//! Tests of detecting file types and re-encoding images: hidden data, size limits, and images that cannot be decoded.

use super::*;
use image::{ExtendedColorType, Frame, ImageEncoder, Rgb, RgbImage, Rgba, RgbaImage};

/// Decodes an image in the format detected from its content.
fn decoded(bytes: &[u8]) -> DynamicImage {
    image::load_from_memory(bytes).unwrap()
}

fn encoded(image: &DynamicImage, format: ImageFormat) -> Vec<u8> {
    let mut out = Cursor::new(Vec::new());
    image.write_to(&mut out, format).unwrap();
    out.into_inner()
}

/// An image whose left half is red and whose right half is blue.
fn halves(width: u32, height: u32) -> DynamicImage {
    let color = |x, _| if x < width / 2 { Rgb([255, 0, 0]) } else { Rgb([0, 0, 255]) };
    DynamicImage::ImageRgb8(RgbImage::from_fn(width, height, color))
}

/// Adds EXIF data to a JPEG: a rotation by 90 degrees and a GPS location.
fn with_exif(jpeg: &[u8]) -> Vec<u8> {
    let mut tiff = b"MM\0\x2a\0\0\0\x08".to_vec();
    // Two entries: orientation 6, and the offset of the directory with the GPS location.
    tiff.extend(b"\0\x02\x01\x12\0\x03\0\0\0\x01\0\x06\0\0\x88\x25\0\x04\0\0\0\x01\0\0\0\x26\0\0\0\0");
    tiff.extend(b"\0\x01\0\x01\0\x02\0\0\0\x02N\0\0\0\0\0\0\0GPS-52.5200N-13.4050E");
    let mut segment = b"Exif\0\0".to_vec();
    segment.extend(tiff);
    let mut out = jpeg[..2].to_vec();
    out.extend([0xff, 0xe1]);
    out.extend((segment.len() as u16 + 2).to_be_bytes());
    out.extend(segment);
    out.extend(&jpeg[2..]);
    out
}

fn has(bytes: &[u8], needle: &[u8]) -> bool {
    bytes.windows(needle.len()).any(|at| at == needle)
}

#[test]
fn image_is_rotated_upright_and_loses_its_location() {
    let sent = with_exif(&encoded(&halves(64, 32), ImageFormat::Jpeg));
    assert!(has(&sent, b"GPS-52") && has(&sent, b"Exif"));
    let stored = reencode("photo.JPG".into(), sent);
    assert_eq!((stored.media.as_str(), stored.name.as_str()), ("image/jpeg", "photo.JPG"));
    assert_eq!((stored.width, stored.height), (32, 64), "rotated by 90 degrees");
    assert!(!has(&stored.bytes, b"GPS-52") && !has(&stored.bytes, b"Exif"));
    let image = decoded(&stored.bytes).to_rgb8();
    assert_eq!(image.dimensions(), (32, 64));
    assert!(image.get_pixel(16, 5)[0] > 200 && image.get_pixel(16, 60)[2] > 200, "the left half is on top");
}

#[test]
fn data_appended_to_an_image_is_removed() {
    for format in [ImageFormat::Png, ImageFormat::Jpeg, ImageFormat::Gif, ImageFormat::WebP] {
        let mut sent = encoded(&halves(40, 40), format);
        sent.extend(b"<script>alert(1)</script>PK\x03\x04 another file");
        let stored = reencode("x.bin".into(), sent);
        assert!(stored.width == 40 && stored.media.starts_with("image/"), "{format:?} {}", stored.media);
        assert!(!has(&stored.bytes, b"<script>"), "{format:?}");
        assert!(decoded(&stored.bytes).width() == 40, "{format:?}");
    }
}

#[test]
fn images_become_png_or_jpeg_and_keep_transparency() {
    let transparent = DynamicImage::ImageRgba8(RgbaImage::from_pixel(500, 20, Rgba([1, 2, 3, 90])));
    for (image, format, media, name) in [
        (halves(50, 20), ImageFormat::Png, "image/png", "a.png"),
        (halves(50, 20), ImageFormat::Jpeg, "image/jpeg", "a.jpg"),
        (halves(50, 20), ImageFormat::WebP, "image/jpeg", "a.jpg"),
        (transparent.clone(), ImageFormat::WebP, "image/png", "a.png"),
        (transparent.clone(), ImageFormat::Png, "image/png", "a.png"),
        (halves(50, 20), ImageFormat::Gif, "image/png", "a.png"),
    ] {
        let stored = reencode("a.whatever".into(), encoded(&image, format));
        assert_eq!((stored.media.as_str(), stored.name.as_str()), (media, name), "{format:?}");
        assert_eq!(
            decoded(&stored.bytes).color().has_alpha(),
            media == "image/png" && format != ImageFormat::Png || image == transparent
        );
    }
    let stored = reencode("a".into(), encoded(&transparent, ImageFormat::Png));
    assert_eq!(decoded(&stored.bytes).to_rgba8().get_pixel(7, 7), &Rgba([1, 2, 3, 90]));
    let small = decoded(&stored.thumbnail);
    assert_eq!((small.width(), small.height()), (320, 13));
    assert_eq!(small.to_rgba8().get_pixel(7, 7)[3], 90);
}

#[test]
fn small_images_have_few_pixels_and_few_bytes() {
    for format in [ImageFormat::Jpeg, ImageFormat::Png] {
        let mut small = encoded(&halves(64, 48), format);
        assert!(is_small(&small) && !is_small(&small[..18]), "{format:?}");
        small.resize(SMALL_BYTES_MAX + 1, 0);
        assert!(!is_small(&small), "{format:?}");
        let large = encoded(&DynamicImage::new_luma8(1_400, 1_000), format);
        assert!(large.len() < SMALL_BYTES_MAX && !is_small(&large), "{format:?}");
    }
    assert!(!is_small(&encoded(&halves(8, 8), ImageFormat::Gif)), "an animation can have many frames");
}

#[test]
fn only_large_images_get_a_thumbnail() {
    for format in [ImageFormat::Png, ImageFormat::Jpeg, ImageFormat::WebP, ImageFormat::Gif] {
        let stored = reencode("a.png".into(), encoded(&halves(1_600, 800), format));
        let expected = ImageFormat::from_mime_type(thumbnail_media(&stored.media)).unwrap();
        assert_eq!(image::guess_format(&stored.thumbnail).unwrap(), expected, "{format:?}");
        let small = decoded(&stored.thumbnail).to_rgb8();
        assert_eq!(small.dimensions(), (320, 160));
        assert!(small.get_pixel(10, 80)[0] > 200 && small.get_pixel(310, 80)[2] > 200);
    }
    assert!(reencode("a.png".into(), encoded(&halves(320, 320), ImageFormat::Png)).thumbnail.is_empty());
}

#[test]
fn photo_of_48_megapixels_is_shrunk_and_loses_its_location() {
    let stored = reencode("photo.jpg".into(), with_exif(&encoded(&halves(8_064, 6_048), ImageFormat::Jpeg)));
    assert_eq!((stored.media.as_str(), has(&stored.bytes, b"GPS-52")), ("image/jpeg", false));
    assert!((6_000..8_064).contains(&stored.height) && (4_500..6_048).contains(&stored.width), "rotated and shrunk");
    assert_eq!(decoded(&stored.thumbnail).height(), THUMBNAIL_PIXELS_MAX);
}

#[test]
fn tall_screenshot_is_accepted_as_an_image() {
    let stored = reencode("page.png".into(), encoded(&halves(1_170, 17_000), ImageFormat::Png));
    assert_eq!((stored.media.as_str(), stored.width, stored.height), ("image/png", 1_128, SIDE_PIXELS_MAX));
    let image = decoded(&stored.bytes).to_rgb8();
    assert_eq!((image.get_pixel(10, 9_000).0, image.get_pixel(1_100, 9_000).0), ([255, 0, 0], [0, 0, 255]));
}

fn animated(width: u32, height: u32, frames: usize) -> Vec<u8> {
    let mut out = Vec::new();
    let mut encoder = GifEncoder::new_with_speed(&mut out, GIF_SPEED);
    for number in 0..frames {
        let color = Rgba([(number * 40) as u8, 0, 0, 255]);
        encoder.encode_frame(Frame::new(RgbaImage::from_pixel(width, height, color))).unwrap();
    }
    drop(encoder);
    out
}

#[test]
fn animation_within_the_limits_stays_animated() {
    let stored = reencode("a.gif".into(), animated(400, 300, 5));
    assert_eq!((stored.media.as_str(), stored.width, stored.height), ("image/gif", 400, 300));
    let frames = GifDecoder::new(Cursor::new(&stored.bytes)).unwrap().into_frames().count();
    assert_eq!((frames, decoded(&stored.thumbnail).width()), (5, 320));
}

#[test]
fn an_animation_over_the_limits_is_kept_as_a_file() {
    let sent = animated(8, 8, FRAMES_MAX + 1);
    let stored = reencode("recording.gif".into(), sent.clone());
    assert_eq!((stored.media.as_str(), stored.name.as_str(), stored.width), ("image/gif", "recording.gif", 0));
    assert_eq!(stored.bytes, sent);
}

#[test]
fn a_webp_is_turned_upright_with_or_without_the_exif_prefix() {
    for prefix in [&b""[..], b"Exif\0\0"] {
        let tiff = b"MM\0\x2a\0\0\0\x08\0\x01\x01\x12\0\x03\0\0\0\x01\0\x06\0\0\0\0\0\0";
        let mut sent = Vec::new();
        let mut encoder = image::codecs::webp::WebPEncoder::new_lossless(&mut sent);
        encoder.set_exif_metadata([prefix, tiff].concat()).unwrap();
        encoder.write_image(halves(64, 32).as_bytes(), 64, 32, ExtendedColorType::Rgb8).unwrap();
        let stored = reencode("a.webp".into(), sent);
        assert_eq!((stored.width, stored.height), (32, 64), "{prefix:?}");
    }
}

/// A PNG of a few bytes that claims to have this size.
fn bomb(width: u32, height: u32) -> Vec<u8> {
    let mut png = encoded(&halves(8, 8), ImageFormat::Png);
    png[16..20].copy_from_slice(&width.to_be_bytes());
    png[20..24].copy_from_slice(&height.to_be_bytes());
    let crc = crc32(&png[12..29]);
    png[29..33].copy_from_slice(&crc.to_be_bytes());
    png
}

fn crc32(bytes: &[u8]) -> u32 {
    !bytes.iter().fold(!0_u32, |crc, byte| {
        (0..8).fold(crc ^ u32::from(*byte), |crc, _| if crc & 1 == 1 { crc >> 1 ^ 0xedb8_8320 } else { crc >> 1 })
    })
}

#[test]
fn decompression_bomb_is_stored_without_decoding() {
    for (width, height) in [(60_000, 60_000), (DECODED_SIDE_PIXELS_MAX + 1, 1), (8_000, 8_000), (u32::MAX, u32::MAX)] {
        let sent = bomb(width, height);
        let stored = reencode("bomb.png".into(), sent.clone());
        assert_eq!(
            (stored.media.as_str(), stored.width, stored.thumbnail.len()),
            (OCTET_STREAM, 0, 0),
            "{width} x {height}"
        );
        assert_eq!((stored.bytes, stored.name.as_str()), (sent, "bomb.png"));
    }
}

#[test]
fn corrupt_image_is_stored_as_a_file_of_unknown_type() {
    let png = encoded(&halves(64, 64), ImageFormat::Png);
    let gif = encoded(&halves(64, 64), ImageFormat::Gif);
    for sent in [
        png[..40].to_vec(),
        [&png[..60], b"<script>alert(1)</script>"].concat(),
        b"GIF89a/*<script>alert(1)</script>*/=1".to_vec(),
        gif[..20].to_vec(),
        b"\xff\xd8\xff\xe0 not a JPEG".to_vec(),
        b"RIFF\x04\0\0\0WEBPVP8 ".to_vec(),
    ] {
        assert!(is_picture(&sent));
        let stored = reencode("x.png".into(), sent.clone());
        assert_eq!((stored.media.as_str(), stored.width, stored.bytes), (OCTET_STREAM, 0, sent));
    }
}

#[test]
fn media_type_is_detected_from_the_content() {
    for (bytes, media) in [
        (&b"%PDF-1.7 ..."[..], "application/pdf"),
        (b"PK\x03\x04..............................", "application/zip"),
        (b"just words", "text/plain"),
        (b"ID3 tags explained", "text/plain"),
        (b"RIFF\x24\0\0\0WAVEfmt \x10\0\0\0", "audio/wav"),
        ("grüße".as_bytes(), "text/plain"),
        (b"<!DOCTYPE html><p>x", "text/html"),
        (b"  <HTML><script>x</script>", "text/html"),
        (b"hello <script>alert(1)</script>", "text/html"),
        (b"<?xml version=\"1.0\"?><svg xmlns=\"http://www.w3.org/2000/svg\"/>", "image/svg+xml"),
        (b"<svg onload=\"alert(1)\">", "image/svg+xml"),
        (b"<?xml version=\"1.0\"?><note/>", "text/xml"),
        (b"\x00\x01\x02\x03", OCTET_STREAM),
        (b"\xff\xfe\xfd", OCTET_STREAM),
    ] {
        assert!(!is_picture(bytes));
        let stored = as_file("a.png".into(), bytes.to_vec());
        assert_eq!((stored.media.as_str(), stored.name.as_str(), stored.width), (media, "a.png", 0), "{bytes:?}");
        assert_eq!(stored.bytes, bytes);
    }
    // The last character that is checked is incomplete.
    let long = "ü".repeat(TEXT_SNIFF_BYTES);
    assert_eq!(as_file("a".into(), format!("x{long}").into_bytes()).media, "text/plain");
}

#[test]
fn colors_are_preserved_when_the_profile_is_removed() {
    let stored = |profile: moxcms::ColorProfile| {
        let (pixels, mut sent) = (RgbImage::from_pixel(8, 8, Rgb([200, 100, 100])), Vec::new());
        let mut encoder = image::codecs::png::PngEncoder::new(&mut sent);
        encoder.set_icc_profile(profile.encode().unwrap()).unwrap();
        encoder.write_image(&pixels, 8, 8, ExtendedColorType::Rgb8).unwrap();
        let stored = reencode("photo.png".into(), sent);
        assert!(!has(&stored.bytes, b"iCCP"), "the profile is removed");
        decoded(&stored.bytes).to_rgb8().get_pixel(4, 4).0
    };
    let near = |[r, g, b]: [u8; 3], [red, green, blue]: [u8; 3]| {
        r.abs_diff(red) <= 2 && g.abs_diff(green) <= 2 && b.abs_diff(blue) <= 3
    };
    let plain = stored(moxcms::ColorProfile::new_srgb());
    assert!(near(plain, [200, 100, 100]), "{plain:?}");
    // Computed with the matrices of both color spaces: the same numbers mean a stronger red in Display P3.
    let phone = stored(moxcms::ColorProfile::new_display_p3());
    assert!(near(phone, [215, 93, 97]), "{phone:?}");
}

#[test]
fn image_is_scaled_down_to_the_platform_limit() {
    let noise = |x: u32, y: u32| crc32fast::hash(&(x * 200 + y).to_le_bytes()).to_le_bytes();
    let image = RgbaImage::from_fn(200, 200, |x, y| Rgba(noise(x, y)));
    let large = super::png(&DynamicImage::ImageRgba8(image)).unwrap();
    let (small, media) = within_bytes(&large, large.len() / 3).unwrap();
    assert!(small.len() <= large.len() / 3 && media == "image/png" && decoded(&small).width() < 200);
    assert_eq!(within_bytes(&large, 1), None);
}
