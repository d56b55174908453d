//! Detects the type of a file from its bytes, and re-encodes images.
//! Invariant: a re-encoded image contains only pixels: no location, no camera data and no hidden second file. No file
//! makes this node exceed the memory limits defined here.

use super::{color, name, shrink, strip_gps};
use crate::file_type;
use image::codecs::gif::{GifDecoder, GifEncoder, Repeat};
use image::codecs::png::PngDecoder;
use image::codecs::webp::WebPDecoder;
use image::metadata::Orientation;
use image::{AnimationDecoder, DynamicImage, ImageDecoder, ImageFormat, ImageReader, Limits};
use jpeg_encoder::{ColorType, SamplingFactor};
use node_base::shedding::{self, Work};
use proto::client::limits::ATTACHMENT_BYTES_MAX;
use std::io::Cursor;

/// The maximum pixel count for decoding. Phones take photos of up to 50 megapixels. A larger image is stored as a plain
/// file.
const DECODED_PIXELS_MAX: u64 = 52_000_000;
/// The maximum width and height for decoding, in pixels. This is the limit of JPEG.
const DECODED_SIDE_PIXELS_MAX: u32 = 65_535;
/// The maximum pixel count of a stored image, over all its frames. A larger image is scaled down.
const PIXELS_MAX: u64 = 32_000_000;
/// The maximum width and height of a stored image, in pixels. Graphics cards cannot display more.
const SIDE_PIXELS_MAX: u32 = 16_384;
/// Memory that a decoder may use, in bytes.
const DECODER_BYTES_MAX: u64 = 192 << 20;
/// The maximum number of frames. A longer animation is stored as a plain file.
const FRAMES_MAX: usize = 300;
/// The limits of a small image, which takes tens of milliseconds to re-encode.
const SMALL_BYTES_MAX: usize = 512 << 10;
const SMALL_PIXELS_MAX: u64 = 1_300_000;
/// Largest width and height of a thumbnail, in pixels.
const THUMBNAIL_PIXELS_MAX: u32 = 320;
/// JPEG quality, from 1 to 100.
const JPEG_QUALITY: u8 = 88;
const THUMBNAIL_QUALITY: u8 = 80;
/// How fast the GIF encoder chooses the colors of a frame, from 1 (best colors) to 30 (fastest).
const GIF_SPEED: i32 = 30;
/// The media type of a file of unknown type.
pub(crate) const OCTET_STREAM: &str = "application/octet-stream";
/// How many bytes are inspected to detect the type of a text file.
const TEXT_SNIFF_BYTES: usize = 4 << 10;

/// A file in the form in which it is stored.
#[derive(Debug)]
pub struct Prepared {
    pub name: String,
    pub media: String,
    pub bytes: Vec<u8>,
    /// Width in pixels; 0 for a file that is not a re-encoded image.
    pub width: u32,
    pub height: u32,
    /// Empty if there is no thumbnail.
    pub thumbnail: Vec<u8>,
}

/// The format of an image that can be re-encoded.
fn format_of(bytes: &[u8]) -> Option<ImageFormat> {
    match infer::get(bytes)?.mime_type() {
        "image/png" => Some(ImageFormat::Png),
        "image/jpeg" => Some(ImageFormat::Jpeg),
        "image/webp" => Some(ImageFormat::WebP),
        "image/gif" => Some(ImageFormat::Gif),
        _ => None,
    }
}

pub fn is_picture(bytes: &[u8]) -> bool {
    format_of(bytes).is_some()
}

/// Whether this is a small JPEG or PNG. Nothing is decompressed, so async threads may call this.
pub fn is_small(bytes: &[u8]) -> bool {
    let dimensions = || match format_of(bytes)? {
        ImageFormat::Jpeg => ImageReader::with_format(Cursor::new(bytes), ImageFormat::Jpeg).into_dimensions().ok(),
        // The decoder would also inflate the color profile. The first chunk of a PNG starts with its dimensions.
        ImageFormat::Png => {
            let side = |at: usize| bytes.get(at..)?.first_chunk::<4>().copied().map(u32::from_be_bytes);
            side(16).zip(side(20))
        }
        _ => None,
    };
    let fits = |(width, height): (u32, u32)| u64::from(width) * u64::from(height) <= SMALL_PIXELS_MAX;
    bytes.len() <= SMALL_BYTES_MAX && std::panic::catch_unwind(dimensions).ok().flatten().is_some_and(fits)
}

/// Prepares a file that is not re-encoded. It is stored unchanged, except that a photo loses its GPS location.
pub fn as_file(name: String, mut bytes: Vec<u8>) -> Prepared {
    let media = sniff_media_type(&bytes).to_owned();
    strip_gps::erase(&media, &mut bytes);
    Prepared { name, media, bytes, width: 0, height: 0, thumbnail: Vec::new() }
}

/// Detects the media type from the content.
pub(crate) fn sniff_media_type(bytes: &[u8]) -> &'static str {
    let start = &bytes[..bytes.len().min(TEXT_SNIFF_BYTES)];
    // The last character may be incomplete.
    let is_text = match std::str::from_utf8(start) {
        Ok(_) => true,
        Err(error) => error.valid_up_to() + 4 > start.len() && bytes.len() > start.len(),
    };
    if !is_text || start.contains(&0) {
        return file_type::detect(bytes).or_else(|| Some(infer::get(bytes)?.mime_type())).unwrap_or(OCTET_STREAM);
    }
    let text = String::from_utf8_lossy(start).to_ascii_lowercase();
    let has = |mark: &str| text.contains(mark);
    match () {
        () if has("<svg") => "image/svg+xml",
        () if has("<!doctype html") || has("<html") || has("<script") || has("<body") => "text/html",
        () if text.trim_start_matches('\u{feff}').trim_start().starts_with("<?xml") => "text/xml",
        // A text can begin like a recording, for example with `ID3`.
        () => infer::get(bytes)
            .map(|kind| kind.mime_type())
            .filter(|kind| file_type::playable(kind).is_none())
            .unwrap_or("text/plain"),
    }
}

/// Re-encodes an image from its pixels. One that cannot be decoded within the limits is stored as a file of unknown
/// type.
/// This is slow, so never call it on an async thread.
pub fn reencode(name: String, bytes: Vec<u8>) -> Prepared {
    // If a decoder panics, the image is treated as one that cannot be decoded.
    let reencoded = std::panic::catch_unwind(|| try_reencode(&name, &bytes)).ok().flatten();
    match reencoded {
        Some(reencoded) if reencoded.bytes.len() <= ATTACHMENT_BYTES_MAX => reencoded,
        _ => Prepared { media: OCTET_STREAM.into(), ..as_file(name, bytes) },
    }
}

fn limits() -> Limits {
    let mut limits = Limits::default();
    limits.max_image_width = Some(DECODED_SIDE_PIXELS_MAX);
    limits.max_image_height = Some(DECODED_SIDE_PIXELS_MAX);
    limits.max_alloc = Some(DECODER_BYTES_MAX);
    limits
}

/// Decodes an image, rotates it upright, converts it to sRGB and scales it to the storage limits. Also returns its
/// format. Returns `None` if it is not an image or is too large to decode.
pub fn decoded(bytes: &[u8]) -> Option<(DynamicImage, ImageFormat)> {
    let format = format_of(bytes)?;
    let mut reader = ImageReader::with_format(Cursor::new(bytes), format);
    reader.limits(limits());
    let mut decoder = reader.into_decoder().ok()?;
    let (width, height) = decoder.dimensions();
    // Checked before any pixel is decoded, because a decompression bomb is small until then.
    if u64::from(width) * u64::from(height) > DECODED_PIXELS_MAX || decoder.total_bytes() > DECODER_BYTES_MAX {
        return None;
    }
    // Some programs put JPEG's prefix before the Exif data of a WebP, too.
    let exif = decoder.exif_metadata().ok()?.unwrap_or_default();
    let orientation = Orientation::from_exif_chunk(exif.strip_prefix(b"Exif\0\0").unwrap_or(&exif));
    let profile = decoder.icc_profile().ok().flatten();
    // Shrink first, because the next steps need a second copy of the image.
    let mut image = shrink::fit(DynamicImage::from_decoder(decoder).ok()?, PIXELS_MAX, SIDE_PIXELS_MAX);
    image.apply_orientation(orientation.unwrap_or(Orientation::NoTransforms));
    if let Some(profile) = profile {
        color::to_srgb(&mut image, &profile);
    }
    Some((image, format))
}

fn try_reencode(name: &str, bytes: &[u8]) -> Option<Prepared> {
    let (mut image, format) = decoded(bytes)?;
    let (kept, extension, media) = match is_animated(bytes, format) {
        true => match reencode_animation(bytes, format, image.width(), image.height()) {
            Some(frames) => (frames, "gif", "image/gif"),
            // A still image would lose the content of a screen recording.
            None => return Some(as_file(name.to_owned(), bytes.to_vec())),
        },
        false => loop {
            let encoded = encode_still(&image, format)?;
            if encoded.0.len() <= ATTACHMENT_BYTES_MAX {
                break encoded;
            }
            let pixels = u64::from(image.width()) * u64::from(image.height());
            image = shrink::fit(image, pixels / 2, SIDE_PIXELS_MAX);
        },
    };
    let (width, height) = (image.width(), image.height());
    let is_large = width.max(height) > THUMBNAIL_PIXELS_MAX;
    let thumbnail =
        if is_large && !shedding::is_shed(Work::Thumbnails) { thumbnail(image, media)? } else { Vec::new() };
    let name = name::with_extension(name, extension);
    Some(Prepared { name, media: media.into(), bytes: kept, width, height, thumbnail })
}

/// Encodes a still image again with fewer pixels, so that it has at most `bytes_max` bytes. Returns its bytes and media
/// type. This is slow, so never call it on an async thread.
pub fn within_bytes(bytes: &[u8], bytes_max: usize) -> Option<(Vec<u8>, &'static str)> {
    let (mut image, format) = decoded(bytes)?;
    loop {
        let pixels = u64::from(image.width()) * u64::from(image.height());
        image = shrink::fit(image, pixels / 2, SIDE_PIXELS_MAX);
        let (encoded, _, media) = encode_still(&image, format)?;
        if encoded.len() <= bytes_max {
            return Some((encoded, media));
        }
        if u64::from(image.width()) * u64::from(image.height()) == pixels {
            return None;
        }
    }
}

type Encoded = (Vec<u8>, &'static str, &'static str);

/// Encodes a still image. PNG, GIF and images with transparency become PNG, others JPEG.
fn encode_still(image: &DynamicImage, format: ImageFormat) -> Option<Encoded> {
    let needs_lossless = matches!(format, ImageFormat::Png | ImageFormat::Gif) || image.color().has_alpha();
    if needs_lossless && let Some(bytes) = png(image).filter(|bytes| bytes.len() <= ATTACHMENT_BYTES_MAX) {
        return Some((bytes, "png", "image/png"));
    }
    Some((jpeg(image, JPEG_QUALITY)?, "jpg", "image/jpeg"))
}

pub fn png(image: &DynamicImage) -> Option<Vec<u8>> {
    let mut out = Cursor::new(Vec::new());
    // 16 bits per color are only useful for printing.
    let image = match image {
        DynamicImage::ImageRgb16(_) | DynamicImage::ImageRgb32F(_) => DynamicImage::ImageRgb8(image.to_rgb8()),
        DynamicImage::ImageLuma16(_) => DynamicImage::ImageLuma8(image.to_luma8()),
        DynamicImage::ImageRgba16(_) | DynamicImage::ImageRgba32F(_) | DynamicImage::ImageLumaA16(_) => {
            DynamicImage::ImageRgba8(image.to_rgba8())
        }
        _ => return image.write_to(&mut out, ImageFormat::Png).ok().map(|()| out.into_inner()),
    };
    image.write_to(&mut out, ImageFormat::Png).ok().map(|()| out.into_inner())
}

pub fn jpeg(image: &DynamicImage, quality: u8) -> Option<Vec<u8>> {
    let mut out = Vec::new();
    let mut encoder = jpeg_encoder::Encoder::new(&mut out, quality);
    // Subsampling would blur colored text in screenshots.
    encoder.set_sampling_factor(SamplingFactor::F_1_1);
    let (width, height) = (image.width().try_into().ok()?, image.height().try_into().ok()?);
    match image {
        DynamicImage::ImageRgb8(pixels) => encoder.encode(pixels, width, height, ColorType::Rgb),
        DynamicImage::ImageLuma8(pixels) => encoder.encode(pixels, width, height, ColorType::Luma),
        other => encoder.encode(&other.to_rgb8(), width, height, ColorType::Rgb),
    }
    .ok()?;
    Some(out)
}

/// The media type of the thumbnail of an image that is stored as `media`.
pub fn thumbnail_media(media: &str) -> &'static str {
    if media == "image/jpeg" { "image/jpeg" } else { "image/png" }
}

fn thumbnail(image: DynamicImage, media: &str) -> Option<Vec<u8>> {
    let small = shrink::fit(image, PIXELS_MAX, THUMBNAIL_PIXELS_MAX);
    if thumbnail_media(media) == "image/png" { png(&small) } else { jpeg(&small, THUMBNAIL_QUALITY) }
}

fn is_animated(bytes: &[u8], format: ImageFormat) -> bool {
    let is_animated = match format {
        ImageFormat::Gif => gif_decoder(bytes).map(|gif| gif.into_frames().nth(1).is_some_and(|frame| frame.is_ok())),
        ImageFormat::WebP => WebPDecoder::new(Cursor::new(bytes)).ok().map(|webp| webp.has_animation()),
        ImageFormat::Png => PngDecoder::with_limits(Cursor::new(bytes), limits()).and_then(|png| png.is_apng()).ok(),
        _ => None,
    };
    is_animated.unwrap_or(false)
}

fn gif_decoder(bytes: &[u8]) -> Option<GifDecoder<Cursor<&[u8]>>> {
    let mut decoder = GifDecoder::new(Cursor::new(bytes)).ok()?;
    decoder.set_limits(limits()).ok()?;
    Some(decoder)
}

/// Re-encodes an animation frame by frame, so that only one is in memory. Returns `None` if it is not a GIF or is too
/// large.
fn reencode_animation(bytes: &[u8], format: ImageFormat, width: u32, height: u32) -> Option<Vec<u8>> {
    let decoder = (format == ImageFormat::Gif).then(|| gif_decoder(bytes)).flatten()?;
    if decoder.dimensions() != (width, height) {
        // The image was made smaller, and its frames would not fit.
        return None;
    }
    let frame_pixels = u64::from(width) * u64::from(height);
    let mut out = Vec::new();
    let mut count = 0;
    {
        let mut encoder = GifEncoder::new_with_speed(&mut out, GIF_SPEED);
        encoder.set_repeat(Repeat::Infinite).ok()?;
        for frame in decoder.into_frames() {
            count += 1;
            if count > FRAMES_MAX || count as u64 * frame_pixels > PIXELS_MAX {
                return None;
            }
            encoder.encode_frame(frame.ok()?).ok()?;
        }
    }
    (out.len() <= ATTACHMENT_BYTES_MAX).then_some(out)
}

#[cfg(test)]
#[path = "picture_tests.rs"]
mod tests;
