// Derives text and background colors from a site's brand color, so that they are readable in both themes.

export interface Brand {
  /** The brand color, and the text color on it. Either white or black always reaches a contrast of 4.5:1. */
  brand: string
  onBrand: string
  /** The overlay for the hover and pressed states. */
  hover: string
  /** A light tint for backgrounds, and a text color that is readable on both the tint and the surface. */
  soft: string
  text: string
  /** An outline for brand colors that are hard to distinguish from the surface. */
  edge: string
}

/** Luminance of `--surface`. */
const SURFACE = { light: 1, dark: 0.0097 }
/** The highest luminance on which white text has a contrast of 4.5:1. */
const WHITE_TEXT_LUMINANCE_MAX = 0.183
/** The contrast that text needs on the surface to keep 4.5:1 on the tint. */
const TEXT_CONTRAST_MIN = 5.7

/** Returns null if `color` is not `#rrggbb`. The default accent color then applies. */
export function brandOf(color = '', theme: 'light' | 'dark'): Brand | null {
  if (!/^#[0-9a-f]{6}$/i.test(color)) return null
  const brandLuminance = luminance(color)
  const hasWhiteText = brandLuminance <= WHITE_TEXT_LUMINANCE_MAX
  const surfaceContrast = contrast(brandLuminance, SURFACE[theme])
  return {
    brand: color,
    onBrand: hasWhiteText ? '#fff' : '#000',
    hover: hasWhiteText ? '#0002' : '#fff4',
    soft: `${color}1f`,
    text: surfaceContrast >= TEXT_CONTRAST_MIN ? color : 'var(--text)',
    edge: surfaceContrast < 1.5 ? 'var(--line-control)' : 'transparent',
  }
}

/** The WCAG 2 contrast ratio of two luminances, from 1 to 21. */
export const contrast = (a: number, b: number) => (Math.max(a, b) + 0.05) / (Math.min(a, b) + 0.05)

export function luminance(color: string): number {
  const channel = (at: number) => {
    const value = Number.parseInt(color.slice(at, at + 2), 16) / 255
    return value <= 0.04045 ? value / 12.92 : ((value + 0.055) / 1.055) ** 2.4
  }
  return 0.2126 * channel(1) + 0.7152 * channel(3) + 0.0722 * channel(5)
}
