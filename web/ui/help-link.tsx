import './help-link.css'
import { Icon } from './icon.tsx'
import { type HelpTarget, manualPath } from './manual.ts'
import { useTranslator } from './translator.ts'

const QUESTION_MARK =
  'M10 2.8a7.2 7.2 0 1 0 0 14.4 7.2 7.2 0 0 0 0-14.4ZM7.9 8.1a2.1 2.1 0 1 1 3.2 1.8c-.7.4-1.1.8-1.1 1.5M10 13.8v.1'

interface HelpLinkProps {
  target: HelpTarget
  label: string
  /** A node's base URL, with a trailing slash. The default is relative, so that it works under a proxy's subpath. */
  base?: string
}

/** Opens a section of the manual in a new tab. */
export function HelpLink({ target, label, base = '../' }: HelpLinkProps) {
  const { language } = useTranslator()
  return (
    <a class="help-link" href={base + manualPath(target, language)} target="_blank" rel="noopener">
      <Icon path={QUESTION_MARK} size={16} />
      {label}
    </a>
  )
}
