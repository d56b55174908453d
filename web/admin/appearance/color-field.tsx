import { useId } from 'preact/hooks'
import { contrast, luminance } from '../../ui/brand.ts'
import { useWords } from '../words.ts'

const PRESET_COLORS = ['#0f6b4f', '#1f5c9e', '#a8431f', '#5b3f8c', '#1b2420']
const isColor = (text: string) => /^#[0-9a-f]{6}$/i.test(text)

/** The brand color. The hint shows whether text on it will be white or black, and the contrast ratio. */
export function ColorField({ color, onPick }: { color: string; onPick: (color: string) => void }) {
  const t = useWords()
  const hint = useId()
  const brightness = isColor(color) ? luminance(color) : null
  const white = brightness === null ? 0 : contrast(brightness, 1)
  const black = brightness === null ? 0 : contrast(brightness, 0)
  const isWhite = brightness !== null && white >= 4.5
  const contrastHint =
    brightness === null
      ? ''
      : t(isWhite ? 'appearance.white_text' : 'appearance.black_text', { n: Math.floor(isWhite ? white : black) })
  return (
    <fieldset class="field">
      <legend class="label">{t('appearance.color')}</legend>
      <div class="swatches">
        {PRESET_COLORS.map(each => (
          <button
            type="button"
            key={each}
            style={{ background: each }}
            class={each === color.toLowerCase() ? 'active' : ''}
            aria-label={each}
            aria-pressed={each === color.toLowerCase()}
            onClick={() => onPick(each)}
          />
        ))}
        <input
          class="input"
          aria-label={t('appearance.custom_color')}
          aria-describedby={hint}
          aria-invalid={color !== '' && brightness === null}
          placeholder="#0f6b4f"
          maxLength={7}
          pattern="#[0-9a-fA-F]{6}"
          spellcheck={false}
          value={color}
          onInput={event => onPick(event.currentTarget.value.trim())}
        />
      </div>
      <p class={`hint ${color && brightness === null ? 'error' : ''}`} id={hint}>
        {color && brightness === null ? t('appearance.invalid_color') : contrastHint}
      </p>
    </fieldset>
  )
}
