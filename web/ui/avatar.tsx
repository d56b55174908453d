import { useState } from 'preact/hooks'
import { Icon } from './icon.tsx'
import { desk } from './icons.ts'
import { last } from './list.ts'
import { safeHref, sanitizeName } from './text.ts'

const COLOURS = 6

/** A person's face: the picture, or letters of the name on one of six colours. It is decoration: the name stands beside it. */
export function Avatar(props: {
  /** Null: nobody knows it. A bell stands there. */
  name: string | null
  picture?: string | null
  /** Gives the colour, so that it stays when the name changes. */
  id?: string
  size?: 20 | 24 | 28 | 32 | 36 | 40 | 44
  isOnline?: boolean
}) {
  const [broken, setBroken] = useState<string | null>(null)
  const { name, size = 32, id = name ?? '' } = props
  const picture = safeHref(props.picture ?? '')
  const isPicture = picture !== null && picture !== broken
  return (
    <span class={`av s${size} c${colorOf(id)}`} aria-hidden="true">
      {isPicture && <img src={picture} alt="" onError={() => setBroken(picture)} />}
      {!isPicture && (initials(name ?? '') || <Icon path={desk} size={16} />)}
      {props.isOnline && <span class="dot online" />}
    </span>
  )
}

/** Two letters of a Latin name, of its first and last part if it has some; the last character of a Chinese one. */
export function initials(name: string): string {
  const parts = sanitizeName(name)
    .split(/\s+/)
    .flatMap(part => [part.match(/[\p{L}\p{N}]/gu) ?? []])
    .filter(letters => letters.length > 0)
  const [first = [], ...others] = parts
  const end = last(last(parts) ?? []) ?? ''
  if (/\p{Script=Han}/u.test(end)) return end
  const family = last(others)
  return (family ? [first[0], family[0]] : first.slice(0, 2)).join('').toUpperCase()
}

function colorOf(id: string): number {
  let sum = 0
  for (let at = 0; at < id.length; at++) sum = (sum * 31 + id.charCodeAt(at)) % 8191
  return (sum % COLOURS) + 1
}
