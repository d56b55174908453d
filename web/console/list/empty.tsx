import type { ComponentChildren } from 'preact'
import { useWords } from '../../ui/console-words.ts'
import { Icon } from '../../ui/icon.tsx'
import { desk } from '../../ui/icons.ts'
import { useStore } from '../../ui/store.ts'
import { isShortNumber } from '../desk/search-messages.ts'
import { filtersOf } from '../desk/views.ts'
import { useDesk, useScreen } from '../use-screen.ts'

/** Explains that the list is empty, and offers the next useful action. */
export function EmptyState() {
  const t = useWords()
  const screen = useScreen()
  const { view, saved } = useStore(screen.lists)
  const { site, me, seat: state } = useDesk()
  const seat = site?.seats.find(({ agent }) => agent === me.agent)
  const waiting = site?.queued ?? 0
  if (view === 'mine' && seat?.out_of_office) return <Card title={t('empty.mine')} />
  if (view === 'mine' && state !== 'online') {
    return (
      <Card title={t('empty.mine')}>
        {t('empty.mine_away')}
        <button type="button" class="btn small" onClick={() => void screen.desk.setSeat('online')}>
          {t('seat.go_online')}
        </button>
      </Card>
    )
  }
  if (view === 'mine' && waiting > 0 && seat) {
    return (
      <Card title={t('empty.mine')}>
        {t('empty.queue_count', { n: waiting })}
        <button type="button" class="btn small" onClick={() => void screen.takeNext()}>
          {t('empty.take_next')}
        </button>
      </Card>
    )
  }
  if (view === 'mine') return <Card title={t('empty.mine')}>{t('empty.mine_hint')}</Card>
  if (view === 'mentions') {
    return <Card title={t('empty.mentions')}>{t('empty.mentions_hint', { name: me.name })}</Card>
  }
  if (view === 'risk') return <Card title={t('empty.risk')} />
  if (view.startsWith('unassigned:')) return <Card title={t('empty.waiting')} />
  if (view === 'pending') return <Card title={t('empty.pending')} />
  if (isShortNumber(filtersOf(view, saved)?.q ?? ''))
    return <Card title={t('empty.no_results')}>{t('empty.short_number')}</Card>
  const isKnown = view === 'waiting' || view === 'bot' || view === 'snoozed' || view === 'all' || view === 'visitors'
  return (
    <Card
      title={t(isKnown ? `empty.${view}` : /^(team|channel|mailbox):/.test(view) ? 'empty.all' : 'empty.no_results')}
    />
  )
}

function Card({ title, children }: { title: string; children?: ComponentChildren }) {
  return (
    <div class="empty">
      <Icon path={desk} />
      <h2>{title}</h2>
      {children}
    </div>
  )
}
