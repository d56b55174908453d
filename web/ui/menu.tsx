import type { ComponentChildren } from 'preact'
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { Icon } from './icon.tsx'

const GAP = 4
const EDGE = 8

interface MenuProps {
  /** Of the menu; and of its button, when that has no text. */
  label: string
  class?: string
  buttonClass?: string
  /** Called when it opens: what can be done may have changed since. */
  children: () => ComponentChildren
}

/** An icon that opens a menu. */
export const MenuButton = ({ icon, ...props }: MenuProps & { icon: string }) => (
  <MenuRoot {...props} buttonLabel={props.label} button={<Icon path={icon} />} />
)

/** A button that opens a menu. Arrows move in it, `Esc` and a press elsewhere close it, the focus goes back to the button. */
export function MenuRoot(props: MenuProps & { button: ComponentChildren; buttonLabel?: string }) {
  const [isOpen, setOpen] = useState(false)
  const root = useRef<HTMLSpanElement>(null)
  const button = useRef<HTMLButtonElement>(null)
  const menu = useRef<HTMLDivElement>(null)
  const entries = () => [...(menu.current?.querySelectorAll<HTMLElement>('[role^=menuitem]') ?? [])]

  useLayoutEffect(() => {
    if (!isOpen || !button.current || !menu.current) return
    placeBeside(button.current, menu.current)
    entries()[0]?.focus({ preventScroll: true })
  }, [isOpen])
  useEffect(() => {
    if (!isOpen) return
    const leave = (event: Event) => {
      if (!root.current?.contains(event.target as Node)) setOpen(false)
    }
    // Scrolling elsewhere, such as in a log that gets a new message, does not move the button.
    const onScroll = ({ target }: Event) => {
      if ((target as Node).contains(root.current)) setOpen(false)
    }
    document.addEventListener('pointerdown', leave)
    document.addEventListener('scroll', onScroll, true)
    return () => {
      document.removeEventListener('pointerdown', leave)
      document.removeEventListener('scroll', onScroll, true)
    }
  }, [isOpen])

  const close = () => {
    setOpen(false)
    button.current?.focus()
  }
  const onKeyDown = (event: KeyboardEvent) => {
    if (!isOpen) return
    const all = entries()
    const at = all.indexOf(document.activeElement as HTMLElement)
    const step = { ArrowDown: 1, ArrowRight: 1, ArrowUp: -1, ArrowLeft: -1 }[event.key]
    if (step) all[(at + step + all.length) % all.length]?.focus()
    else if (event.key === 'Escape') close()
    else if (event.key === 'Tab') setOpen(false)
    else return
    if (event.key !== 'Tab') event.preventDefault()
    event.stopPropagation()
  }

  return (
    // biome-ignore lint/a11y/noStaticElementInteractions: the keys of the menu and of its button are heard in one place
    <span
      ref={root}
      class={`menu-root ${isOpen ? 'is-open' : ''} ${props.class ?? ''}`}
      onKeyDown={onKeyDown}
      onClick={event => {
        // Phones have a ground behind the menu, which belongs to this element.
        if (isOpen && event.target === root.current) close()
      }}
    >
      <button
        ref={button}
        type="button"
        class={props.buttonClass ?? 'ib'}
        aria-label={props.buttonLabel}
        aria-haspopup="menu"
        aria-expanded={isOpen}
        onClick={() => setOpen(!isOpen)}
      >
        {props.button}
      </button>
      {isOpen && (
        // biome-ignore lint/a11y/useKeyWithClickEvents: its entries are buttons, which turn keys into clicks
        <div ref={menu} class="menu" role="menu" aria-label={props.label} tabIndex={-1} onClick={close}>
          {props.children()}
        </div>
      )}
    </span>
  )
}

/** Below the button, or above it where there is no room; never over the edge of the window. */
function placeBeside(button: HTMLElement, menu: HTMLElement) {
  const from = button.getBoundingClientRect()
  const { offsetWidth: width, offsetHeight: height } = menu
  const below = from.bottom + GAP
  const top = below + height > innerHeight - EDGE ? from.top - GAP - height : below
  const isRightHalf = from.left + from.width / 2 > innerWidth / 2
  const left = isRightHalf ? from.right - width : from.left
  menu.style.top = `${Math.max(EDGE, top)}px`
  menu.style.left = `${Math.max(EDGE, Math.min(left, innerWidth - EDGE - width))}px`
}

export function MenuItem(props: {
  icon: string
  onPick: () => void
  isDisabled?: boolean
  children: ComponentChildren
}) {
  return (
    <button
      type="button"
      role="menuitem"
      tabIndex={-1}
      aria-disabled={props.isDisabled}
      onClick={props.isDisabled ? undefined : props.onPick}
    >
      <Icon path={props.icon} />
      {props.children}
    </button>
  )
}

/** A tap on a message stands for the hover that phones have not. */
export function openMenuByTap(event: MouseEvent) {
  const target = event.target as Element
  if (!matchMedia('(hover: none)').matches || target.closest('a, button, .menu-root')) return
  target.closest('.parts')?.querySelector<HTMLElement>('.message-menu > button')?.click()
}
