import { Code } from '../components/code.tsx'
import { Sheet } from '../components/sheet.tsx'
import { type AdminKey, useWords } from '../words.ts'

interface Props {
  title: AdminKey
  about: AdminKey
  secret: string
  onClose: () => void
}

/** Displays a secret that is shown only once. */
export function Secret({ title, about, secret, onClose }: Props) {
  const say = useWords()
  return (
    <Sheet title={say(title)} onClose={onClose}>
      <p>{say(about)}</p>
      <Code text={secret} label={say(title)} />
      <p class="hint">{say('say.shown_once')}</p>
    </Sheet>
  )
}
