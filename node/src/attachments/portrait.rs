//! Turns an uploaded image into an agent's picture: a square of 256 pixels.
//! Invariant: the result contains only pixels, and is small enough to be stored with the site's resources.

use super::admission::UploadPermit;
use super::picture::{decoded, jpeg};
use crate::http::problem::Problem;
use actix_web::web::Bytes;
use chat::limits::RESOURCE_PICTURE_BYTES_MAX;
use image::DynamicImage;
use image::imageops::FilterType;
use proto::ids::SiteId;

/// Longest upload, in bytes.
pub const UPLOAD_BYTES_MAX: usize = 5 << 20;
/// Width and height, in pixels.
const SIDE_PIXELS: u32 = 256;
/// JPEG qualities, from 1 to 100. The first one with which the picture is small enough is used.
const QUALITIES: [u8; 4] = [88, 75, 55, 30];
/// The picture is stored as Base64, in which three bytes take four characters.
const BYTES_MAX: usize = RESOURCE_PICTURE_BYTES_MAX / 4 * 3;

/// # Errors
/// The upload is not an image, or is too large to be decoded.
pub async fn portrait(room: &mut UploadPermit<'_>, site: SiteId, bytes: Bytes) -> Result<Vec<u8>, Problem> {
    room.reserve_bytes(bytes.len() as u32)?;
    // If a decoder panics, the image is treated as one that cannot be decoded.
    let made = room.encode(site, move || std::panic::catch_unwind(|| made(&bytes)).ok().flatten()).await?;
    made.ok_or_else(|| Problem::refused("the picture must be a PNG, JPEG, WebP or GIF image of at most 52 megapixels"))
}

fn made(bytes: &[u8]) -> Option<Vec<u8>> {
    let (image, _) = decoded(bytes)?;
    // Use the middle of the image, where faces usually are.
    let side = image.width().min(image.height());
    let (x, y) = ((image.width() - side) / 2, (image.height() - side) / 2);
    let square = image.crop_imm(x, y, side, side).resize_exact(SIDE_PIXELS, SIDE_PIXELS, FilterType::CatmullRom);
    let opaque = on_white(&square);
    QUALITIES.into_iter().find_map(|quality| jpeg(&opaque, quality).filter(|bytes| bytes.len() <= BYTES_MAX))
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
    fn a_portrait_is_a_small_square_whatever_it_was() {
        let noise = |x: u32, y: u32| (x.wrapping_mul(2_654_435_761) ^ y.wrapping_mul(2_246_822_519)).to_le_bytes();
        for (width, height) in [(1, 1), (900, 300), (300, 900), (256, 256)] {
            let made = made(&png(width, height, noise)).unwrap();
            assert!(made.len() <= BYTES_MAX, "{width} x {height}: {}", made.len());
            let image = image::load_from_memory(&made).unwrap();
            assert_eq!((image.width(), image.height()), (SIDE_PIXELS, SIDE_PIXELS));
        }
        assert_eq!(made(b"no picture"), None);
    }

    #[test]
    fn what_one_can_see_through_becomes_white() {
        let made = made(&png(64, 64, |_, _| [0, 0, 0, 0])).unwrap();
        let pixel = image::load_from_memory(&made).unwrap().to_rgb8().get_pixel(128, 128).0;
        assert!(pixel.iter().all(|part| *part > 250), "{pixel:?}");
    }
}
