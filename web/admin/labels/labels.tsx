import { useState } from 'preact/hooks'
import type { LabelView } from '../../api/types.ts'
import { isSameName } from '../../ui/find-text.ts'
import { EditableList } from '../components/editable-list.tsx'
import { TextField } from '../components/form.tsx'
import { Sheet } from '../components/sheet.tsx'
import { useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'

const pathOf = ({ label }: LabelView) => `labels/${encodeURIComponent(label)}`

export function Labels() {
  return (
    <EditableList<{ labels: readonly LabelView[] }, LabelView>
      description="labels.description"
      addLabel="labels.new"
      empty="labels"
      path="labels"
      rows={({ labels }) => labels}
      nameOf={({ label }) => label}
      searchTextOf={({ about }) => about}
      pathOf={pathOf}
      removeWarning="labels.remove_warning"
      renderRow={({ label, color, about }) => (
        <>
          <b dir="auto">
            <span class="dot" style={{ background: color }} /> {label}
          </b>
          <span class="truncate" dir="auto">
            {about}
          </span>
        </>
      )}
      edit={(row, onClose, others) => <LabelSheet label={row} others={others} onClose={onClose} />}
    />
  )
}

interface SheetProps {
  label: LabelView | null
  others: readonly LabelView[]
  onClose: () => void
}

function LabelSheet({ label, others, onClose }: SheetProps) {
  const t = useWords()
  const site = useSite()
  const [initial] = useState(() => label ?? { label: '', color: '#3d6fb5', about: '' })
  const [draft, setDraft] = useState(initial)
  const isTaken = !label && others.some(each => isSameName(each.label, draft.label))
  const save = () => {
    const { color, about } = draft
    return site.write('PUT', pathOf({ ...draft, label: draft.label.trim() }), { color: color.toLowerCase(), about })
  }
  return (
    <Sheet title={label?.label ?? t('labels.new')} onClose={onClose} save={save} isChanged={draft !== initial}>
      <TextField
        label={t('common.name')}
        hint={label ? t('labels.rename_hint') : undefined}
        error={isTaken ? t('common.name_taken') : undefined}
        required
        maxLength={64}
        disabled={label !== null}
        value={draft.label}
        onText={name => setDraft({ ...draft, label: name })}
      />
      <label class="field">
        <span>{t('appearance.color')}</span>
        <input
          type="color"
          class="input color-input"
          value={draft.color}
          onInput={event => setDraft({ ...draft, color: event.currentTarget.value })}
        />
      </label>
      <TextField
        label={t('labels.description_field')}
        hint={t('labels.description_hint')}
        maxLength={200}
        value={draft.about}
        onText={about => setDraft({ ...draft, about })}
      />
    </Sheet>
  )
}
