//! Scales large images down. Invariant: apart from the image and the result, memory grows only with the width.

use image::{DynamicImage, ImageBuffer, Pixel};

/// Scales the image down if it exceeds `pixels_max` or `side_pixels_max`.
pub fn fit(image: DynamicImage, pixels_max: u64, side_pixels_max: u32) -> DynamicImage {
    let (width, height) = (f64::from(image.width()), f64::from(image.height()));
    let scale = (pixels_max as f64 / (width * height)).sqrt().min(f64::from(side_pixels_max) / width.max(height));
    if scale >= 1.0 {
        return image;
    }
    let scaled = |side: f64| (side * scale).round().max(1.0) as u32;
    let (width, height) = (scaled(width), scaled(height));
    // Stored images have 8 bits per color. Gray stays gray, because a PNG in color would be about twice as large.
    match (image.color().has_color(), image.color().has_alpha()) {
        (false, false) => DynamicImage::ImageLuma8(downscale(&image.into_luma8(), width, height)),
        (false, true) => DynamicImage::ImageLumaA8(downscale(&image.into_luma_alpha8(), width, height)),
        (true, false) => DynamicImage::ImageRgb8(downscale(&image.into_rgb8(), width, height)),
        (true, true) => DynamicImage::ImageRgba8(downscale(&image.into_rgba8(), width, height)),
    }
}

/// Each new pixel is the mean of the area that it covers, so that small text in a screenshot stays readable.
fn downscale<P: Pixel<Subpixel = u8>>(
    image: &ImageBuffer<P, Vec<u8>>,
    width: u32,
    height: u32,
) -> ImageBuffer<P, Vec<u8>> {
    let channels = usize::from(P::CHANNEL_COUNT);
    let row_len = image.width() as usize * channels;
    let across = f64::from(image.width()) / f64::from(width);
    let down = f64::from(image.height()) / f64::from(height);
    let area = (across * down) as f32;
    let mut out: ImageBuffer<P, Vec<u8>> = ImageBuffer::new(width, height);
    let mut sums = vec![0.0_f32; row_len];
    let columns: Vec<Vec<_>> = (0..width as usize).map(|x| covered(x, across, image.width()).collect()).collect();
    for (y, out_row) in out.chunks_exact_mut(width as usize * channels).enumerate() {
        sums.fill(0.0);
        for (row, weight) in covered(y, down, image.height()) {
            let row = &image.as_raw()[row * row_len..][..row_len];
            sums.iter_mut().zip(row).for_each(|(sum, value)| *sum += weight * f32::from(*value));
        }
        for (pixel, covered) in out_row.chunks_exact_mut(channels).zip(&columns) {
            let mut total = [0.0_f32; 4];
            for (column, weight) in covered {
                let sums = &sums[column * channels..][..channels];
                total.iter_mut().zip(sums).for_each(|(total, sum)| *total += weight * sum);
            }
            // `round` would be a function call for each value.
            pixel.iter_mut().zip(total).for_each(|(value, total)| *value = (total / area + 0.5) as u8);
        }
    }
    out
}

/// The source rows or columns that the output row or column `at` covers, each with the covered fraction. `step` is the
/// scale factor.
fn covered(at: usize, step: f64, count: u32) -> impl Iterator<Item = (usize, f32)> {
    let (from, to) = (at as f64 * step, (at + 1) as f64 * step);
    let end = (to.ceil() as usize).min(count as usize);
    (from as usize..end).map(move |index| {
        let part = to.min((index + 1) as f64) - from.max(index as f64);
        (index, part as f32)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use image::{ColorType, GrayImage, RgbImage};

    #[test]
    fn output_pixel_is_the_mean_of_the_covered_area() {
        let row = |pixels: &[u8]| GrayImage::from_raw(pixels.len() as u32, 1, pixels.to_vec()).unwrap();
        assert_eq!(downscale(&row(&[0, 100, 200, 40]), 2, 1).into_raw(), [50, 120]);
        assert_eq!(downscale(&row(&[0, 90, 180]), 2, 1).into_raw(), [30, 150], "the middle belongs to both");
        let column = RgbImage::from_raw(1, 3, vec![0, 3, 6, 90, 3, 6, 180, 3, 6]).unwrap();
        assert_eq!(downscale(&column, 1, 2).into_raw(), [30, 3, 6, 150, 3, 6]);
    }

    #[test]
    fn scaled_image_keeps_its_channels_with_8_bits_each() {
        for (source, expected) in [
            (ColorType::L8, ColorType::L8),
            (ColorType::L16, ColorType::L8),
            (ColorType::La8, ColorType::La8),
            (ColorType::La16, ColorType::La8),
            (ColorType::Rgb16, ColorType::Rgb8),
            (ColorType::Rgba16, ColorType::Rgba8),
        ] {
            assert_eq!(fit(DynamicImage::new(4, 4, source), 16, 2).color(), expected, "{source:?}");
        }
    }

    #[test]
    fn only_oversized_images_shrink_and_keep_their_aspect_ratio() {
        let size = |width, height, pixels_max, side_pixels_max| {
            let image = fit(DynamicImage::new_rgb8(width, height), pixels_max, side_pixels_max);
            (image.width(), image.height())
        };
        assert_eq!(size(40, 20, 800, 40), (40, 20));
        assert_eq!(size(40, 20, 200, 40), (20, 10), "too many pixels");
        assert_eq!(size(10, 170, 10_000, 85), (5, 85), "too long");
        assert_eq!(size(1_000, 1, 10_000, 100), (100, 1));
    }
}
