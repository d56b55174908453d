import { describe, expect, it } from 'vitest'
import { brandOf, contrast, luminance } from './brand.ts'

const TEXT = { light: '#18211c', dark: '#e8edea' }
const SURFACE = { light: '#ffffff', dark: '#151a17' }

/** Composites a `#rrggbbaa` color over a background, as a browser does. */
function over(background: string, color: string): string {
  const part = (of: string, at: number) => Number.parseInt(of.slice(at, at + 2), 16)
  const alpha = part(color, 7) / 255
  const mixed = [1, 3, 5].map(at => Math.round(part(color, at) * alpha + part(background, at) * (1 - alpha)))
  return `#${mixed.map(value => value.toString(16).padStart(2, '0')).join('')}`
}

describe('brandOf', () => {
  it('keeps a contrast of 4.5:1 for every brand color', () => {
    const ratio = (a: string, b: string) => contrast(luminance(a), luminance(b))
    for (const theme of ['light', 'dark'] as const) {
      for (let step = 0; step < 4096; step++) {
        const color = `#${[step >> 8, (step >> 4) & 15, step & 15].map(part => part.toString(16).repeat(2)).join('')}`
        const brand = brandOf(color, theme)
        if (!brand) throw new Error(color)
        const text = brand.text.startsWith('#') ? brand.text : TEXT[theme]
        const worst = Math.min(
          ratio(brand.onBrand === '#fff' ? '#ffffff' : '#000000', color),
          ratio(text, over(SURFACE[theme], brand.soft)),
          ratio(text, SURFACE[theme]),
        )
        expect(worst, `${color} ${theme}`).toBeGreaterThanOrEqual(4.5)
      }
    }
  })

  it('accepts only colors with six hexadecimal digits', () => {
    const others = [undefined, '', 'red', '#fff', '#12345g', 'url(https://a.example)', '#0f6b4f;x:y']
    for (const color of others) expect(brandOf(color, 'light')).toBeNull()
  })
})
