import { useEffect, useRef } from 'preact/hooks'
import './emoji.css'
import { useTranslator } from './translator.ts'

const COLUMNS = 8
const EMOJI = [
  '😀 😃 😄 😁 😅 😂 🤣 😊 🙂 🙃 😉 😌 😍 🥰 😘 😋 😜 🤪 🤗 🤔 🤨 😐 😏 🙄 😬 😴 😷 🤒 🥳 😎 🤓 😕 🙁 😮 😳 🥺 😢 😭 😤 😡',
  '👍 👎 👌 ✌️ 🤞 🤙 👋 🙏 💪 👏 🙌 🤝 ❤️ 🧡 💛 💚 💙 💜 💔 💯 ✨ 🎉 🎁 🔥 ⭐ ✅ ❌ ❓ ❗ 💡 ⏰ 📦',
  '☀️ 🌧️ ❄️ 🌈 🌱 🌸 🌲 🐶 🐱 🦊 🐼 🐟 🍎 🍓 🥕 🍞 🧀 🍕 🍜 🍰 ☕ 🍵 🍺 🏠 🚗 🚲 ✈️ ⛺ 📱 💻 📷 🧾',
].flatMap(line => line.split(' '))

/** Emoji to put into the text. Arrows move, `Esc` closes. */
export function EmojiPicker({ onPick, onClose }: { onPick: (emoji: string) => void; onClose: () => void }) {
  const say = useTranslator()
  const root = useRef<HTMLFieldSetElement>(null)
  const all = () => [...(root.current?.querySelectorAll<HTMLElement>('button') ?? [])]
  useEffect(() => {
    all()[0]?.focus()
    const leave = (event: Event) => {
      if (!root.current?.parentElement?.contains(event.target as Node)) onClose()
    }
    document.addEventListener('pointerdown', leave)
    return () => document.removeEventListener('pointerdown', leave)
  }, [])
  const onKeyDown = (event: KeyboardEvent) => {
    const forward = say.direction === 'rtl' ? -1 : 1
    const step = { ArrowRight: forward, ArrowLeft: -forward, ArrowDown: COLUMNS, ArrowUp: -COLUMNS }[event.key]
    if (event.key === 'Escape') onClose()
    else if (step) all()[all().indexOf(document.activeElement as HTMLElement) + step]?.focus()
    else return
    event.preventDefault()
    event.stopPropagation()
  }
  return (
    <fieldset ref={root} class="emoji" aria-label={say('talk.emoji')} onKeyDown={onKeyDown}>
      {EMOJI.map((emoji, at) => (
        <button type="button" key={emoji} tabIndex={at === 0 ? 0 : -1} onClick={() => onPick(emoji)}>
          {emoji}
        </button>
      ))}
    </fieldset>
  )
}
