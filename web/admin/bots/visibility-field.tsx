import { SelectField } from '../components/form.tsx'
import { useWords } from '../words.ts'
import { VISIBILITIES, type Visibility } from './visibility.ts'

type Words = ReturnType<typeof useWords>

export const visibilityOptions = (t: Words) => VISIBILITIES.map(each => [each, t(`visibility.${each}`)] as const)

interface Props {
  value: Visibility
  error?: string | undefined
  onPick: (visibility: Visibility) => void
}

export function VisibilityField(props: Props) {
  const t = useWords()
  return (
    <SelectField
      label={t('knowledge.visibility')}
      hint={t(`visibility.${props.value}_hint`)}
      options={visibilityOptions(t)}
      {...props}
    />
  )
}

const TAG_CLASSES = { agents: 'tag warn', bots: 'tag', public: 'tag info' }

export function VisibilityTag({ visibility }: { visibility: Visibility }) {
  const t = useWords()
  return <span class={TAG_CLASSES[visibility]}>{t(`visibility.${visibility}`)}</span>
}
