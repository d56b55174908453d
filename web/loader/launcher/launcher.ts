// launcher.js: the visible part of the widget on the host page. It renders the bubble and positions the panel's frame.
import { brandOf } from '../../ui/brand.ts'
import { unreadBadge, unreadTitle } from '../../ui/unread-title.ts'
import { closeOnBack } from './back-button.ts'
import { css } from './style.ts'
import type { LauncherState, Mount } from './types.ts'
import { fitToViewport } from './viewport.ts'

const DEFAULT_COLOR = '#0f6b4f'
const DEFAULT_OFFSET = 20

export const mount: Mount = (stage, frame, show) => {
  const shadow = stage.parentNode as ShadowRoot
  const controller = new AbortController()
  const create = <Tag extends keyof HTMLElementTagNameMap>(tag: Tag) => document.createElement(tag)
  const [button, label, badge] = [create('button'), create('span'), create('b')]
  const setUnread = unreadTitle()
  const fit = fitToViewport(stage, controller.signal)
  const syncHistory = closeOnBack(() => show('closed'), controller.signal)
  let wasOpen = false

  addStyles(shadow)
  label.dir = 'auto'
  button.append(create('i'), label, badge)
  button.onclick = () => show(wasOpen ? 'closed' : 'open')
  button.hidden = true
  stage.prepend(button)
  frame.hidden = false

  function renderBubble(state: LauncherState, isOpen: boolean) {
    const { labels = ['Open chat', 'Close chat'], unread } = state
    label.textContent = isOpen ? '' : (state.label ?? '')
    badge.textContent = unreadBadge(unread)
    const name = [label.textContent, labels[isOpen ? 1 : 0]].filter(Boolean).join(': ')
    button.setAttribute('aria-label', unread ? `${name} (${badge.textContent})` : name)
    button.setAttribute('aria-expanded', String(isOpen))
    button.hidden = !state.isReady || !!state.hidden
  }

  return state => {
    setUnread(state?.unread ?? 0)
    if (!state) {
      controller.abort()
      return button.remove()
    }
    const { isReady, isSmall, cause } = state
    const view = isReady ? state.view : 'closed'
    const isOpen = view === 'open'
    const hadFocus = document.activeElement === shadow.host
    stage.className = `${view} ${state.corner === 'left' ? 'left' : ''} ${isSmall ? 'small' : ''}`
    setVariables(stage, state)
    renderBubble(state, isOpen)
    frame.title = state.title ?? 'Chat'
    frame.style.height = view === 'card' ? `${state.cardHeight}px` : ''
    fit(isSmall, isOpen)
    syncHistory(isOpen, isSmall, cause === 'visitor')
    if (isOpen && !wasOpen && cause !== 'restored') frame.focus()
    // A page that closes the chat may already have moved the focus elsewhere.
    if (!isOpen && wasOpen && hadFocus) button.focus()
    wasOpen = isOpen
  }
}

function addStyles(shadow: ShadowRoot) {
  try {
    // A page's Content-Security-Policy can block a <style> element, but not a constructed style sheet.
    const sheet = new CSSStyleSheet()
    sheet.replaceSync(css)
    shadow.adoptedStyleSheets = [sheet]
  } catch {
    shadow.appendChild(document.createElement('style')).textContent = css
  }
}

function setVariables({ style }: HTMLElement, { color, offsetX, offsetY }: LauncherState) {
  const brand = brandOf(color, 'light')
  const pixels = (offset = DEFAULT_OFFSET) => `${offset >= 0 ? offset : DEFAULT_OFFSET}px`
  style.setProperty('--color', brand?.brand ?? DEFAULT_COLOR)
  style.setProperty('--ink', brand?.onBrand ?? '#fff')
  style.setProperty('--x', pixels(offsetX))
  style.setProperty('--y', pixels(offsetY))
}
