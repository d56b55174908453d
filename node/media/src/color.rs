//! Converts the colours of an image to sRGB, which screens show without a profile. Photos from phones often use other colours and would look
//! dull.
//! Invariant: an image stays unchanged if its profile is not understood.

use image::DynamicImage;
use moxcms::{ColorProfile, DataColorSpace, Layout, TransformOptions};

/// Largest colour profile that is read, in bytes. Those of cameras and screens have some kilobytes.
const PROFILE_BYTES_MAX: usize = 1 << 20;

/// `profile`: the ICC profile that was stored in the image file.
pub fn to_srgb(image: &mut DynamicImage, profile: &[u8]) {
    if profile.len() > PROFILE_BYTES_MAX {
        return;
    }
    let Ok(profile) = ColorProfile::new_from_slice(profile) else { return };
    if profile.color_space != DataColorSpace::Rgb {
        return;
    }
    // Stored images have 8 bits per colour.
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
    let mut turned = vec![0; row_bytes];
    for row in pixels.chunks_exact_mut(row_bytes) {
        if transform.transform(row, &mut turned).is_ok() {
            row.copy_from_slice(&turned);
        }
    }
}
