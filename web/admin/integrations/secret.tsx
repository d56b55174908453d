import { Code } from '../components/code.tsx'
import { Sheet } from '../components/sheet.tsx'
import { type AdminKey, useWords } from '../words.ts'

interface Props {
  title: AdminKey
  description: AdminKey
  secret: string
  onClose: () => void
}

/** Displays a secret that is shown only once. */
export function Secret({ title, description, secret, onClose }: Props) {
  const t = useWords()
  return (
    <Sheet title={t(title)} onClose={onClose}>
      <p>{t(description)}</p>
      <Code text={secret} label={t(title)} />
      <p class="hint">{t('common.shown_once')}</p>
    </Sheet>
  )
}
