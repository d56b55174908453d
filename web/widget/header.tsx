import type { ComponentChildren } from 'preact'
import { useEffect, useRef } from 'preact/hooks'
import { Icon } from '../ui/icon.tsx'
import { back, close } from '../ui/icons.ts'
import { useTranslator } from '../ui/translator.ts'

export interface HeaderProps {
  title: string
  subtitle?: ComponentChildren
  avatars?: ComponentChildren
  /** Rendered before the close button. */
  menu?: ComponentChildren
  onBack: () => void
  onClose: () => void
  /**
   * Focuses the title when the screen appears, so that screen readers announce it. On large screens, a screen with a
   * composer focuses that instead.
   */
  takesFocus?: boolean
}

export function Header(props: HeaderProps) {
  const t = useTranslator()
  const title = useRef<HTMLHeadingElement>(null)
  useEffect(() => {
    if (props.takesFocus) title.current?.focus()
  }, [props.takesFocus])
  return (
    <header class="header">
      <button type="button" class="icon-button" aria-label={t('back')} onClick={props.onBack}>
        <Icon path={back} flips />
      </button>
      {props.avatars}
      <div class="header-title">
        <h1 ref={title} tabIndex={-1} class="truncate" dir="auto">
          {props.title}
        </h1>
        {props.subtitle && <p class="header-status truncate">{props.subtitle}</p>}
      </div>
      {props.menu}
      <button type="button" class="icon-button close" aria-label={t('close')} onClick={props.onClose}>
        <Icon path={close} />
      </button>
    </header>
  )
}
