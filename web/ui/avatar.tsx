import { useState } from 'preact/hooks'
import { Icon } from './icon.tsx'
import { desk } from './icons.ts'
import { last } from './list.ts'
import { safeHref, sanitizeName } from './text.ts'

const COLOR_COUNT = 6

/**
 * A person's picture, or their initials on one of six colors. It is decorative, because the name is shown next to it.
 */
export function Avatar(props: {
  /** Null if the name is unknown. A bell icon is shown instead. */
  name: string | null
  picture?: string | null
  /** Determines the color, so that it stays the same when the name changes. */
  id?: string
  size?: 20 | 24 | 28 | 32 | 36 | 40 | 44
  isOnline?: boolean
}) {
  const [broken, setBroken] = useState<string | null>(null)
  const { name, size = 32, id = name ?? '' } = props
  const picture = safeHref(props.picture ?? '')
  const hasPicture = picture !== null && picture !== broken
  return (
    <span class={`avatar size-${size} color-${colorOf(id)}`} aria-hidden="true">
      {hasPicture && <img src={picture} alt="" onError={() => setBroken(picture)} />}
      {!hasPicture && (initials(name ?? '') || <Icon path={desk} size={16} />)}
      {props.isOnline && <span class="dot online" />}
    </span>
  )
}

/**
 * Returns the first and last initials of a Latin name, or its first two letters if it is one word. For a Chinese name,
 * returns the last character.
 */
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
  return (sum % COLOR_COUNT) + 1
}
