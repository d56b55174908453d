//! Turns an uploaded image into an agent's picture, a site's logo or an article's image.
//! Invariant: the result contains only pixels, and is small enough to be stored with the site's resources.

use super::admission::UploadPermit;
use super::form::extract_file;
use crate::http::extractors::read_body;
use actix_web::HttpRequest;
use actix_web::http::StatusCode;
use actix_web::web::{Bytes, Payload};
use chat::limits::{ARTICLE_IMAGE_BYTES_MAX, RESOURCE_PICTURE_BYTES_MAX};
use image::DynamicImage;
use image::imageops::FilterType;
use node_base::http::problem::Problem;
use node_media::picture::{decoded, jpeg, png};
use node_media::shrink;
use proto::ids::SiteId;
use std::time::Duration;

/// The maximum size of an upload, in bytes.
const UPLOAD_BYTES_MAX: usize = 5 << 20;
const UPLOAD_TIMEOUT: Duration = Duration::from_secs(30);
/// The maximum width and height of a logo, in pixels. The first value that gives a small enough file is used.
const LOGO_SIDES_PIXELS: [u32; 5] = [320, 240, 160, 120, 80];
/// The maximum number of pixels of an article's image. The first value that gives a small enough file is used.
const ARTICLE_PIXELS: [u64; 6] = [2_100_000, 1_400_000, 900_000, 500_000, 200_000, 50_000];
const ARTICLE_SIDE_PIXELS_MAX: u32 = 4_000;
/// Width and height, in pixels.
const SIDE_PIXELS: u32 = 256;
/// JPEG qualities, from 1 to 100. The first value that gives a small enough file is used.
const QUALITIES: [u8; 4] = [88, 75, 55, 30];
/// The picture is stored as Base64, in which three bytes take four characters.
const BYTES_MAX: usize = RESOURCE_PICTURE_BYTES_MAX / 4 * 3;

/// Reads an uploaded picture, sent as the body or in a form.
/// # Errors
/// The upload is too large or too slow.
pub async fn read_picture(request: &HttpRequest, body: Payload) -> Result<Bytes, Problem> {
    let too_large = || {
        let detail = format!("the picture must be at most {UPLOAD_BYTES_MAX} bytes: upload a smaller one");
        Problem::new(StatusCode::PAYLOAD_TOO_LARGE, detail)
    };
    let reading = tokio::time::timeout(UPLOAD_TIMEOUT, read_body(request, body, UPLOAD_BYTES_MAX, |_| Ok(())));
    let late = |_| Problem::bad_request(format!("the picture upload timed out after {} s", UPLOAD_TIMEOUT.as_secs()));
    let bytes = reading.await.map_err(late)??.ok_or_else(too_large)?;
    Ok(extract_file(request, bytes).await?.1.into())
}

/// Returns a square JPEG.
/// # Errors
/// The upload is not an image, or is too large to be decoded.
pub async fn portrait(permit: &mut UploadPermit<'_>, site: SiteId, bytes: Bytes) -> Result<Vec<u8>, Problem> {
    convert(permit, site, bytes, encode_portrait).await
}

/// Returns a PNG or JPEG that keeps the image's shape and transparency.
/// # Errors
/// The upload is not an image, or is too large to be decoded.
pub async fn logo(permit: &mut UploadPermit<'_>, site: SiteId, bytes: Bytes) -> Result<Vec<u8>, Problem> {
    convert(permit, site, bytes, encode_logo).await
}

/// Returns a PNG if that is small enough, and otherwise a JPEG. Both keep the image's shape.
/// # Errors
/// The upload is not an image, or is too large to be decoded.
pub async fn article_image(permit: &mut UploadPermit<'_>, site: SiteId, bytes: Bytes) -> Result<Vec<u8>, Problem> {
    convert(permit, site, bytes, encode_article_image).await
}

async fn convert(
    permit: &mut UploadPermit<'_>,
    site: SiteId,
    bytes: Bytes,
    encode: fn(&[u8]) -> Option<Vec<u8>>,
) -> Result<Vec<u8>, Problem> {
    permit.reserve_bytes(bytes.len() as u32)?;
    // If a decoder panics, the image is treated as one that cannot be decoded.
    let encoded =
        permit.encode(site, false, move || std::panic::catch_unwind(|| encode(&bytes)).ok().flatten()).await?;
    encoded
        .ok_or_else(|| Problem::refused("the picture must be a PNG, JPEG, WebP or GIF image of at most 52 megapixels"))
}

fn encode_portrait(bytes: &[u8]) -> Option<Vec<u8>> {
    let (image, _) = decoded(bytes)?;
    // Use the middle of the image, where faces usually are.
    let side = image.width().min(image.height());
    let (x, y) = ((image.width() - side) / 2, (image.height() - side) / 2);
    let square = image.crop_imm(x, y, side, side).resize_exact(SIDE_PIXELS, SIDE_PIXELS, FilterType::CatmullRom);
    let opaque = on_white(&square);
    QUALITIES.into_iter().find_map(|quality| jpeg(&opaque, quality).filter(|bytes| bytes.len() <= BYTES_MAX))
}

fn encode_logo(bytes: &[u8]) -> Option<Vec<u8>> {
    let image = shrink::fit(decoded(bytes)?.0, u64::MAX, LOGO_SIDES_PIXELS[0]);
    let is_opaque = image.to_rgba8().pixels().all(|pixel| pixel[3] == u8::MAX);
    let fits = |bytes: &Vec<u8>| bytes.len() <= BYTES_MAX;
    LOGO_SIDES_PIXELS.into_iter().find_map(|side| {
        let small = shrink::fit(image.clone(), u64::MAX, side);
        png(&small).filter(fits).or_else(|| is_opaque.then(|| jpeg(&small, QUALITIES[0])).flatten().filter(fits))
    })
}

fn encode_article_image(bytes: &[u8]) -> Option<Vec<u8>> {
    let image = shrink::fit(decoded(bytes)?.0, ARTICLE_PIXELS[0], ARTICLE_SIDE_PIXELS_MAX);
    let fits = |bytes: &Vec<u8>| bytes.len() <= ARTICLE_IMAGE_BYTES_MAX;
    png(&image).filter(fits).or_else(|| {
        let opaque = on_white(&image);
        let encode = |pixels| jpeg(&shrink::fit(opaque.clone(), pixels, ARTICLE_SIDE_PIXELS_MAX), QUALITIES[1]);
        ARTICLE_PIXELS.into_iter().find_map(|pixels| encode(pixels).filter(fits))
    })
}

/// Puts the image on a white background, because JPEG has no transparency.
fn on_white(image: &DynamicImage) -> DynamicImage {
    let mut white = image::RgbaImage::from_pixel(image.width(), image.height(), image::Rgba([255; 4]));
    image::imageops::overlay(&mut white, &image.to_rgba8(), 0, 0);
    DynamicImage::ImageRgb8(DynamicImage::ImageRgba8(white).to_rgb8())
}

#[cfg(test)]
mod tests {
    use super::*;
    use image::{ImageFormat, RgbaImage};
    use std::io::Cursor;

    fn png(width: u32, height: u32, pixel: impl Fn(u32, u32) -> [u8; 4]) -> Vec<u8> {
        let image = RgbaImage::from_fn(width, height, |x, y| image::Rgba(pixel(x, y)));
        let mut out = Cursor::new(Vec::new());
        image.write_to(&mut out, ImageFormat::Png).unwrap();
        out.into_inner()
    }

    #[test]
    fn any_image_becomes_a_small_square_portrait() {
        let noise = |x: u32, y: u32| (x.wrapping_mul(2_654_435_761) ^ y.wrapping_mul(2_246_822_519)).to_le_bytes();
        for (width, height) in [(1, 1), (900, 300), (300, 900), (256, 256)] {
            let encoded = encode_portrait(&png(width, height, noise)).unwrap();
            assert!(encoded.len() <= BYTES_MAX, "{width} x {height}: {}", encoded.len());
            let image = image::load_from_memory(&encoded).unwrap();
            assert_eq!((image.width(), image.height()), (SIDE_PIXELS, SIDE_PIXELS));
        }
        assert_eq!(encode_portrait(b"no picture"), None);
    }

    #[test]
    fn a_logo_keeps_its_shape_and_transparency_and_fits_the_size_limit() {
        let wide = image::load_from_memory(&encode_logo(&png(1_280, 320, |_, _| [9, 9, 9, 0])).unwrap()).unwrap();
        assert_eq!((wide.width(), wide.height(), wide.to_rgba8().get_pixel(5, 5)[3]), (320, 80, 0));
        let noise = |x: u32, y: u32| (x.wrapping_mul(2_654_435_761) ^ y.wrapping_mul(2_246_822_519)).to_le_bytes();
        assert!(encode_logo(&png(320, 320, noise)).unwrap().len() <= BYTES_MAX);
        assert_eq!(encode_logo(b"<svg/>"), None);
    }

    #[test]
    fn an_article_image_keeps_its_shape_and_fits_the_size_limit() {
        let plain = encode_article_image(&png(600, 200, |_, _| [9, 9, 9, 0])).unwrap();
        assert_eq!(image::guess_format(&plain).unwrap(), ImageFormat::Png);
        let noise = |x: u32, y: u32| (x.wrapping_mul(2_654_435_761) ^ y.wrapping_mul(2_246_822_519)).to_le_bytes();
        let noisy = encode_article_image(&png(1_000, 500, noise)).unwrap();
        let image = image::load_from_memory(&noisy).unwrap();
        assert!(noisy.len() <= ARTICLE_IMAGE_BYTES_MAX && image.width().abs_diff(2 * image.height()) <= 1);
        assert_eq!(encode_article_image(b"<svg/>"), None);
    }

    #[test]
    fn transparent_pixels_become_white() {
        let encoded = encode_portrait(&png(64, 64, |_, _| [0, 0, 0, 0])).unwrap();
        let pixel = image::load_from_memory(&encoded).unwrap().to_rgb8().get_pixel(128, 128).0;
        assert!(pixel.iter().all(|part| *part > 250), "{pixel:?}");
    }
}
