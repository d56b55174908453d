import { useState } from 'preact/hooks'
import type { SiteResponse } from '../../api/schemas.ts'
import type { CannedView } from '../../api/types.ts'
import { isSameName } from '../../ui/find-text.ts'
import { Warnings } from '../../ui/warning.tsx'
import { EditableList } from '../components/editable-list.tsx'
import { SelectField, TextField } from '../components/form.tsx'
import { Sheet } from '../components/sheet.tsx'
import { ImportSheet } from '../import/import-sheet.tsx'
import { cannedImporter } from '../import/importers.ts'
import type { Desk, TeamSettings } from '../people/people-data.ts'
import { useConditionWords } from '../routing/words.ts'
import { saveRenamed } from '../site/all-or-nothing.ts'
import { useResource, useSite } from '../site/use-site.ts'
import { isValidShortcut, normalizeShortcut } from './shortcut.ts'
import { unknownVariables } from './step-warnings.ts'

type CannedReplies = SiteResponse<'CannedReplies'>

/** The path of a reply that is shared with the site or a team. Personal replies are private and not managed here. */
export const cannedPath = ({ shortcut, team }: Pick<CannedView, 'shortcut' | 'team'>) =>
  `canned/${encodeURIComponent(shortcut)}${team ? `?team=${team}` : ''}`

export function Canned() {
  const t = useConditionWords()
  const desk = useResource<Desk>('desk').value
  const teams = desk?.teams ?? []
  const [isImporting, setImporting] = useState(false)
  const teamName = (id: string | null) =>
    teams.find(({ team }) => team === id)?.name ?? (desk ? t('step.removed_team') : '…')
  return (
    <EditableList<CannedReplies, CannedView>
      description="canned.description"
      addLabel="canned.new"
      empty="canned"
      path="canned"
      rows={({ canned }) => canned.filter(({ mine }) => !mine)}
      nameOf={({ shortcut, team }) => (team ? `/${shortcut} (${teamName(team)})` : `/${shortcut}`)}
      searchTextOf={({ text }) => text}
      pathOf={cannedPath}
      renderRow={({ shortcut, text, team }) => (
        <>
          <b dir="auto">/{shortcut}</b> {team && <span class="tag">{teamName(team)}</span>}
          <span class="truncate" dir="auto">
            {text}
          </span>
        </>
      )}
      edit={(row, onClose, others) => <CannedSheet reply={row} others={others} teams={teams} onClose={onClose} />}
    >
      <button type="button" class="btn small" onClick={() => setImporting(true)}>
        {t('csv.import')}
      </button>
      {isImporting && <ImportSheet importer={cannedImporter} teams={teams} onClose={() => setImporting(false)} />}
    </EditableList>
  )
}

interface SheetProps {
  reply: CannedView | null
  others: readonly CannedView[]
  teams: readonly TeamSettings[]
  onClose: () => void
}

function CannedSheet({ reply, others, teams, onClose }: SheetProps) {
  const t = useConditionWords()
  const site = useSite()
  const initial = { shortcut: reply?.shortcut ?? '', text: reply?.text ?? '', team: reply?.team ?? '' }
  const [draft, setDraft] = useState(initial)
  const shortcut = normalizeShortcut(draft.shortcut)
  const isTaken = others.some(each => isSameName(each.shortcut, shortcut) && (each.team ?? '') === draft.team)
  const isInvalid = shortcut !== '' && !isValidShortcut(shortcut)
  const save = async () => {
    const { text, team } = draft
    const path = cannedPath({ shortcut, team: team || null })
    await saveRenamed(site, path, reply ? cannedPath(reply) : null, { text, team: team || null, mine: false })
  }
  return (
    <Sheet
      title={reply ? `/${reply.shortcut}` : t('canned.new')}
      onClose={onClose}
      save={save}
      isChanged={JSON.stringify(draft) !== JSON.stringify(initial)}
    >
      <TextField
        label={t('canned.shortcut')}
        hint={t('canned.shortcut_hint')}
        error={isTaken ? t('common.name_taken') : isInvalid ? t('csv.invalid_shortcut', { name: shortcut }) : undefined}
        required
        maxLength={64}
        value={draft.shortcut}
        onText={next => setDraft({ ...draft, shortcut: next })}
      />
      <TextField
        label={t('canned.text')}
        hint={t('canned.text_hint', {
          variable: '{{visitor.name|you}}',
          agent: '{{agent.name}}',
          ticket: '{{ticket.number}}',
        })}
        isMultiline
        required
        value={draft.text}
        onText={text => setDraft({ ...draft, text })}
      />
      <Warnings texts={unknownVariables(draft.text, t)} />
      {teams.length > 0 && (
        <SelectField
          label={t('canned.visibility')}
          value={draft.team}
          options={[['', t('view.everyone')], ...teams.map(({ team, name }) => [team, name] as const)]}
          onPick={team => setDraft({ ...draft, team })}
        />
      )}
    </Sheet>
  )
}
