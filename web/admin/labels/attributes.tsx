import { useState } from 'preact/hooks'
import type { AttributeView } from '../../api/types.ts'
import { isSameName } from '../../ui/find-text.ts'
import { EditableList } from '../components/editable-list.tsx'
import { SelectField, TextField } from '../components/form.tsx'
import { Sheet } from '../components/sheet.tsx'
import { parseList } from '../people/people-data.ts'
import { useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'

const TYPES = ['text', 'number', 'boolean', 'date', 'choice'] as const
const pathOf = ({ whose, name }: AttributeView) => `attributes/${whose}/${encodeURIComponent(name)}`

export const TicketFields = () => <Attributes whose="conversation" />
export const CustomerFields = () => <Attributes whose="visitor" />

/** The custom attributes that a site stores for either conversations or visitors. */
function Attributes({ whose }: Pick<AttributeView, 'whose'>) {
  const t = useWords()
  return (
    <EditableList<{ attributes: readonly AttributeView[] }, AttributeView>
      description={`attribute.${whose}_description`}
      addLabel="attribute.new"
      empty="attributes"
      path="attributes"
      rows={({ attributes }) => attributes.filter(each => each.whose === whose)}
      nameOf={({ name, title }) => title || name}
      pathOf={pathOf}
      removeWarning="attribute.remove_warning"
      renderRow={({ name, title, type, options = [] }) => (
        <>
          <b dir="auto">{title || name}</b>
          <span class="truncate" dir="auto">
            {[t(`attribute.${type}`), ...options].join(' · ')}
          </span>
        </>
      )}
      edit={(row, onClose, others) => (
        <AttributeSheet whose={whose} attribute={row} others={others} onClose={onClose} />
      )}
    />
  )
}

interface SheetProps {
  whose: AttributeView['whose']
  attribute: AttributeView | null
  others: readonly AttributeView[]
  onClose: () => void
}

function AttributeSheet({ whose, attribute, others, onClose }: SheetProps) {
  const t = useWords()
  const site = useSite()
  const [initial] = useState<AttributeView>(
    () => attribute ?? { whose, name: '', type: 'text', title: '', options: [] },
  )
  const [draft, setDraft] = useState(initial)
  const initialOptions = (initial.options ?? []).join('\n')
  const [options, setOptions] = useState(initialOptions)
  const isTaken = others.some(({ name }) => isSameName(name, draft.name))
  const save = () => {
    const { type, title } = draft
    return site.write('PUT', pathOf(draft), { type, title, options: type === 'choice' ? parseList(options) : [] })
  }
  return (
    <Sheet
      title={attribute ? attribute.title || attribute.name : t('attribute.new')}
      onClose={onClose}
      save={save}
      isChanged={draft !== initial || options !== initialOptions}
    >
      <TextField
        label={t('common.name')}
        hint={t('attribute.name_hint')}
        error={isTaken ? t('common.name_taken') : undefined}
        required
        maxLength={64}
        pattern="[A-Za-z0-9._\-]+"
        disabled={attribute !== null}
        value={draft.name}
        onText={name => setDraft({ ...draft, name })}
      />
      <TextField
        label={t('attribute.display_name')}
        hint={t('attribute.display_name_hint')}
        maxLength={80}
        value={draft.title ?? ''}
        onText={title => setDraft({ ...draft, title })}
      />
      <SelectField
        label={t('attribute.type')}
        value={draft.type}
        options={TYPES.map(type => [type, t(`attribute.${type}`)] as const)}
        onPick={type => setDraft({ ...draft, type })}
      />
      {draft.type === 'choice' && (
        <TextField label={t('attribute.options')} isMultiline required value={options} onText={setOptions} />
      )}
    </Sheet>
  )
}
