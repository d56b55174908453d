import { useState } from 'preact/hooks'
import type { SiteSchema } from '../../api/schemas.ts'
import { EditableList } from '../components/editable-list.tsx'
import { SelectField, TextField } from '../components/form.tsx'
import { Sheet } from '../components/sheet.tsx'
import { useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'

/** The schema is a union: an entry has either a network or a word. */
type BlocklistEntry = Pick<SiteSchema<'BlockedView'>, 'name'> &
  Partial<Extract<SiteSchema<'Blocked'>, { network: string }> & Extract<SiteSchema<'Blocked'>, { word: string }>>

const pathOf = ({ name }: Pick<BlocklistEntry, 'name'>) => `blocklist/${encodeURIComponent(name)}`

/** The site's blocked networks and words. */
export function Blocklist() {
  const t = useWords()
  return (
    <EditableList<{ blocked: readonly BlocklistEntry[] }, BlocklistEntry>
      description="blocklist.description"
      addLabel="blocklist.add"
      empty="blocklist"
      path="blocklist"
      rows={({ blocked }) => blocked}
      nameOf={({ name }) => name}
      searchTextOf={({ network, word }) => network ?? word ?? ''}
      pathOf={pathOf}
      renderRow={({ name, network, word }) => (
        <>
          <b dir="auto">{network ?? word}</b>{' '}
          <span class="tag">{t(network ? 'blocklist.network' : 'blocklist.word')}</span>
          <span class="truncate" dir="auto">
            {name}
          </span>
        </>
      )}
      edit={(row, onClose, others) => <BlockSheet blocked={row} others={others} onClose={onClose} />}
    />
  )
}

interface SheetProps {
  blocked: BlocklistEntry | null
  others: readonly BlocklistEntry[]
  onClose: () => void
}

function BlockSheet({ blocked, others, onClose }: SheetProps) {
  const t = useWords()
  const site = useSite()
  const initialKind = blocked?.network ? 'network' : 'word'
  const [kind, setKind] = useState<'word' | 'network'>(initialKind)
  const initial = { name: blocked?.name ?? '', text: blocked?.network ?? blocked?.word ?? '' }
  const [draft, setDraft] = useState(initial)
  const text = draft.text.trim()
  // The reason is optional, so the name defaults to the blocked text.
  const name = draft.name.trim() || text.replaceAll('/', ' ')
  return (
    <Sheet
      title={t('blocklist.add')}
      onClose={onClose}
      save={() => site.write('PUT', pathOf({ name }), { [kind]: text })}
      isChanged={kind !== initialKind || draft.text !== initial.text || draft.name !== initial.name}
    >
      <SelectField
        label={t('attribute.type')}
        value={kind}
        options={[
          ['word', t('blocklist.word')],
          ['network', t('blocklist.network')],
        ]}
        onPick={setKind}
      />
      <TextField
        label={t(kind === 'word' ? 'blocklist.word' : 'blocklist.network')}
        hint={t(kind === 'word' ? 'blocklist.word_hint' : 'blocklist.network_hint')}
        required
        value={draft.text}
        onText={next => setDraft({ ...draft, text: next })}
      />
      <TextField
        label={t('blocklist.reason')}
        error={others.some(each => each.name === name) ? t('common.name_taken') : undefined}
        maxLength={100}
        disabled={blocked !== null}
        value={draft.name}
        onText={next => setDraft({ ...draft, name: next })}
      />
    </Sheet>
  )
}
