import { useEffect, useRef } from 'preact/hooks'
import './emoji.css'
import { useTranslator } from './translator.ts'

const COLUMNS = 8
const EMOJI = [
  '😀 😃 😄 😁 😅 😂 🤣 😊 🙂 🙃 😉 😌 😍 🥰 😘 😋 😜 🤪 🤗 🤔 🤨 😐 😏 🙄 😬 😴 😷 🤒 🥳 😎 🤓 😕 🙁 😮 😳 🥺 😢 😭 😤 😡',
  '👍 👎 👌 ✌️ 🤞 🤙 👋 🙏 💪 👏 🙌 🤝 ❤️ 🧡 💛 💚 💙 💜 💔 💯 ✨ 🎉 🎁 🔥 ⭐ ✅ ❌ ❓ ❗ 💡 ⏰ 📦',
  '☀️ 🌧️ ❄️ 🌈 🌱 🌸 🌲 🐶 🐱 🦊 🐼 🐟 🍎 🍓 🥕 🍞 🧀 🍕 🍜 🍰 ☕ 🍵 🍺 🏠 🚗 🚲 ✈️ ⛺ 📱 💻 📷 🧾',
].flatMap(line => line.split(' '))

/** A grid of emoji to insert. The arrow keys move the focus, and `Esc` closes it. */
export function EmojiPicker({ onPick, onClose }: { onPick: (emoji: string) => void; onClose: () => void }) {
  const t = useTranslator()
  const root = useRef<HTMLFieldSetElement>(null)
  const buttons = () => [...(root.current?.querySelectorAll<HTMLElement>('button') ?? [])]
  useEffect(() => {
    buttons()[0]?.focus()
    const closeIfOutside = (event: Event) => {
      if (!root.current?.parentElement?.contains(event.target as Node)) onClose()
    }
    document.addEventListener('pointerdown', closeIfOutside)
    return () => document.removeEventListener('pointerdown', closeIfOutside)
  }, [])
  const onKeyDown = (event: KeyboardEvent) => {
    const forward = t.direction === 'rtl' ? -1 : 1
    const step = { ArrowRight: forward, ArrowLeft: -forward, ArrowDown: COLUMNS, ArrowUp: -COLUMNS }[event.key]
    if (event.key === 'Escape') onClose()
    else if (step) buttons()[buttons().indexOf(document.activeElement as HTMLElement) + step]?.focus()
    else return
    event.preventDefault()
    event.stopPropagation()
  }
  return (
    <fieldset ref={root} class="emoji" aria-label={t('chat.emoji')} onKeyDown={onKeyDown}>
      {EMOJI.map((emoji, at) => (
        <button type="button" key={emoji} tabIndex={at === 0 ? 0 : -1} onClick={() => onPick(emoji)}>
          {emoji}
        </button>
      ))}
    </fieldset>
  )
}
