// The dialogs that start a bulk action on the checked conversations.

import { useState } from 'preact/hooks'
import { plus, tag } from '../../ui/console-icons.ts'
import { matchesQuery } from '../../ui/find-text.ts'
import { close } from '../../ui/icons.ts'
import type { Option } from '../../ui/picker.tsx'
import { useStore } from '../../ui/store.ts'
import { sanitizeName } from '../../ui/text.ts'
import { hasContent } from '../desk/drafts.ts'
import { newLabel } from '../dialogs/labels.tsx'
import { Modal, Picker } from '../dialogs/picker.tsx'
import { SnoozePicker } from '../dialogs/snooze.tsx'
import { RecipientPicker } from '../dialogs/transfer.tsx'
import { useDialogWords } from '../dialogs/words.ts'
import { LabelDot } from '../label-dot.tsx'
import { useScreen } from '../use-screen.ts'
import { type BulkAction, eligibleFor, runBulk } from './runner.ts'
import './panel.css'

function useCount(kind: BulkAction['kind']) {
  const screen = useScreen()
  useStore(screen.selection)
  return { n: eligibleFor(screen, kind).length }
}

/** A bulk resolve has no Undo, so it asks first. */
export function BulkResolve() {
  const t = useDialogWords()
  const screen = useScreen()
  const sessions = eligibleFor(screen, 'resolve')
  const skipped = useStore(screen.selection).sessions.size - sessions.length
  const drafts = sessions.filter(session => hasContent(screen.desk.drafts.get(session))).length
  const eligible = new Set(sessions)
  const hasChats = screen.lists.state.entries.some(
    ({ session, row }) => eligible.has(session) && row?.channel !== 'email',
  )
  const title = t('bulk.confirm_resolve', { n: sessions.length })
  return (
    <Modal label={title} class="bulk-confirm">
      <h2>{title}</h2>
      {drafts > 0 && <p>{t('bulk.resolve_drafts', { n: drafts })}</p>}
      {skipped > 0 && <p>{t('bulk.skipped', { n: skipped })}</p>}
      {hasChats && <p>{t('bulk.resolve_warning')}</p>}
      <p>{t('bulk.resolve_reopen')}</p>
      <footer>
        <button type="button" class="btn" onClick={() => screen.open(null)}>
          {t('bulk.cancel')}
        </button>
        <button type="button" class="btn primary" data-first onClick={() => runBulk(screen, { kind: 'resolve' })}>
          {t('action.resolve')}
        </button>
      </footer>
    </Modal>
  )
}

export function BulkAssign() {
  const screen = useScreen()
  const label = useDialogWords()('bulk.confirm_assign', useCount('transfer'))
  const { areTickets } = screen.selection
  return (
    <RecipientPicker
      label={label}
      isTicket={areTickets}
      includesMe
      includesTeams
      onPick={to => runBulk(screen, { kind: 'transfer', to })}
    />
  )
}

export function BulkSnooze() {
  const screen = useScreen()
  const label = useDialogWords()('bulk.confirm_snooze', useCount('snooze'))
  return <SnoozePicker label={label} onPick={until => runBulk(screen, { kind: 'snooze', until })} />
}

export function BulkLabel() {
  const t = useDialogWords()
  const screen = useScreen()
  const [query, setQuery] = useState('')
  const { labels } = screen.lists
  const option = (label: string, on: boolean): Option => ({
    key: `${on} ${label}`,
    text: sanitizeName(label),
    icon: on ? tag : close,
    hint: <LabelDot label={label} />,
    pick: () => runBulk(screen, { kind: 'label', label, on }),
  })
  const matches = labels.filter(label => matchesQuery(label, query))
  const additions = matches.map(label => option(label, true))
  const label = newLabel(query, labels)
  if (label) additions.push({ ...option(label, true), text: t('label.new', { label }), icon: plus })
  return (
    <Picker
      isNarrow
      label={t('bulk.confirm_label', useCount('label'))}
      icon={tag}
      query={query}
      onQuery={setQuery}
      groups={[
        { title: t('bulk.add_label'), options: additions },
        { title: t('bulk.remove_label'), options: matches.map(each => option(each, false)) },
      ]}
    />
  )
}
