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
  const say = useWords()
  return (
    <EditableList<{ attributes: readonly AttributeView[] }, AttributeView>
      title="tab.attributes"
      about="attr.about"
      addLabel="attr.one"
      path="attributes"
      rows={({ attributes }) => attributes}
      nameOf={({ name, title, whose }) => `${title || name} (${say(`attr.${whose}`)})`}
      pathOf={pathOf}
      removeWarning="attr.remove_why"
      renderRow={({ name, title, whose, type, options = [] }) => (
        <>
          <b dir="auto">{title || name}</b> <span class="tag">{say(`attr.${whose}`)}</span>
          <span class="cut" dir="auto">
            {[say(`attr.${type}`), ...options].join(' · ')}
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
  const say = useWords()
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
      title={attribute ? attribute.title || attribute.name : say('attr.one')}
      onClose={onClose}
      save={save}
      isChanged={draft !== initial || options !== initialOptions}
    >
      {!attribute && (
        <SelectField
          label={say('attr.whose')}
          hint={say(draft.whose === 'visitor' ? 'attr.visitor_why' : 'attr.conversation_why')}
          value={draft.whose}
          options={[
            ['visitor', say('attr.visitor')],
            ['conversation', say('attr.conversation')],
          ]}
          onPick={whose => setDraft({ ...draft, whose })}
        />
      )}
      <TextField
        label={say('say.name')}
        hint={say('attr.name_why')}
        error={isTaken ? say('say.taken') : undefined}
        required
        maxLength={64}
        pattern="[A-Za-z0-9._\-]+"
        disabled={attribute !== null}
        value={draft.name}
        onText={name => setDraft({ ...draft, name })}
      />
      <TextField
        label={say('attr.title')}
        hint={say('attr.title_why')}
        maxLength={80}
        value={draft.title ?? ''}
        onText={title => setDraft({ ...draft, title })}
      />
      <SelectField
        label={say('attr.type')}
        value={draft.type}
        options={TYPES.map(type => [type, say(`attr.${type}`)] as const)}
        onPick={type => setDraft({ ...draft, type })}
      />
      {draft.type === 'choice' && (
        <TextField label={say('attr.options')} isMultiline required value={options} onText={setOptions} />
      )}
    </Sheet>
  )
}
