//! Converts the colors of an image to sRGB, which screens show without a profile. Phone photos often use other color
//! spaces and would look dull.
//! Invariant: an image stays unchanged if its profile is not understood.

use image::DynamicImage;
use moxcms::{ColorProfile, DataColorSpace, Layout, TransformOptions};

/// The maximum size of a color profile, in bytes. Camera and screen profiles have a few kilobytes.
const PROFILE_BYTES_MAX: usize = 1 << 20;

/// Converts `image` from the ICC `profile` that was stored in its file.
pub fn to_srgb(image: &mut DynamicImage, profile: &[u8]) {
    if profile.len() > PROFILE_BYTES_MAX {
        return;
    }
    let Ok(profile) = ColorProfile::new_from_slice(profile) else { return };
    if profile.color_space != DataColorSpace::Rgb {
        return;
    }
    // Stored images have 8 bits per color.
    if let DynamicImage::ImageRgb16(_) | DynamicImage::ImageRgb32F(_) = image {
        *image = DynamicImage::ImageRgb8(image.to_rgb8());
    } else if let DynamicImage::ImageRgba16(_) | DynamicImage::ImageRgba32F(_) = image {
        *image = DynamicImage::ImageRgba8(image.to_rgba8());
    }
    let row_bytes = image.width() as usize * usize::from(image.color().bytes_per_pixel());
    let (layout, pixels): (_, &mut [u8]) = match image {
        DynamicImage::ImageRgb8(pixels) => (Layout::Rgb, &mut **pixels),
        DynamicImage::ImageRgba8(pixels) => (Layout::Rgba, &mut **pixels),
        // A grey image needs no conversion.
        _ => return,
    };
    let screen = ColorProfile::new_srgb();
    let Ok(transform) = profile.create_transform_8bit(layout, &screen, layout, TransformOptions::default()) else {
        return;
    };
    // Convert row by row: a second copy of a large image would take half of the decoder's memory limit.
    let mut converted = vec![0; row_bytes];
    for row in pixels.chunks_exact_mut(row_bytes) {
        if transform.transform(row, &mut converted).is_ok() {
            row.copy_from_slice(&converted);
        }
    }
}
