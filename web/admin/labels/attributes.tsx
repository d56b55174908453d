import { useState } from 'preact/hooks'
import type { AttributeView } from '../../api/types.ts'
import { EditableList } from '../components/editable-list.tsx'
import { SelectField, TextField } from '../components/form.tsx'
import { Sheet } from '../components/sheet.tsx'
import { parseList } from '../people/people-data.ts'
import { useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'

const TYPES = ['text', 'number', 'boolean', 'date', 'choice'] as const
const pathOf = ({ whose, name }: AttributeView) => `attributes/${whose}/${encodeURIComponent(name)}`

/** The custom attributes that a site stores for visitors and conversations. */
export function Attributes() {
  const t = useWords()
  return (
    <EditableList<{ attributes: readonly AttributeView[] }, AttributeView>
      title="tab.attributes"
      about="attr.about"
      addLabel="attr.one"
      path="attributes"
      rows={({ attributes }) => attributes}
      nameOf={({ name, title, whose }) => `${title || name} (${t(`attr.${whose}`)})`}
      pathOf={pathOf}
      removeWarning="attr.remove_why"
      renderRow={({ name, title, whose, type, options = [] }) => (
        <>
          <b dir="auto">{title || name}</b> <span class="tag">{t(`attr.${whose}`)}</span>
          <span class="cut" dir="auto">
            {[t(`attr.${type}`), ...options].join(' · ')}
          </span>
        </>
      )}
      edit={(row, onClose, others) => <AttributeSheet attribute={row} others={others} onClose={onClose} />}
    />
  )
}

interface SheetProps {
  attribute: AttributeView | null
  others: readonly AttributeView[]
  onClose: () => void
}

function AttributeSheet({ attribute, others, onClose }: SheetProps) {
  const t = useWords()
  const site = useSite()
  const [initial] = useState<AttributeView>(
    () => attribute ?? { whose: 'visitor', name: '', type: 'text', title: '', options: [] },
  )
  const [draft, setDraft] = useState(initial)
  const initialOptions = (initial.options ?? []).join('\n')
  const [options, setOptions] = useState(initialOptions)
  const isTaken = others.some(({ whose, name }) => whose === draft.whose && name === draft.name.trim())
  const save = () => {
    const { type, title } = draft
    return site.write('PUT', pathOf(draft), { type, title, ...(type === 'choice' && { options: parseList(options) }) })
  }
  return (
    <Sheet
      title={attribute ? attribute.title || attribute.name : t('attr.one')}
      onClose={onClose}
      save={save}
      isChanged={draft !== initial || options !== initialOptions}
    >
      {!attribute && (
        <SelectField
          label={t('attr.whose')}
          hint={t(draft.whose === 'visitor' ? 'attr.visitor_why' : 'attr.conversation_why')}
          value={draft.whose}
          options={[
            ['visitor', t('attr.visitor')],
            ['conversation', t('attr.conversation')],
          ]}
          onPick={whose => setDraft({ ...draft, whose })}
        />
      )}
      <TextField
        label={t('say.name')}
        hint={t('attr.name_why')}
        error={isTaken ? t('say.taken') : undefined}
        required
        maxLength={64}
        pattern="[A-Za-z0-9._\-]+"
        disabled={attribute !== null}
        value={draft.name}
        onText={name => setDraft({ ...draft, name })}
      />
      <TextField
        label={t('attr.title')}
        hint={t('attr.title_why')}
        maxLength={80}
        value={draft.title ?? ''}
        onText={title => setDraft({ ...draft, title })}
      />
      <SelectField
        label={t('attr.type')}
        value={draft.type}
        options={TYPES.map(type => [type, t(`attr.${type}`)] as const)}
        onPick={type => setDraft({ ...draft, type })}
      />
      {draft.type === 'choice' && (
        <TextField label={t('attr.options')} isMultiline required value={options} onText={setOptions} />
      )}
    </Sheet>
  )
}
