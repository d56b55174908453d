import { Icon } from '../../ui/icon.tsx'
import { close } from '../../ui/icons.ts'
import { useStore } from '../../ui/store.ts'
import { filtersOf } from '../desk/views.ts'
import { useDesk, useScreen } from '../use-screen.ts'
import { chipsOf, withoutFilters } from './chips.ts'
import { useListWords } from './words.ts'

/** Shows the current filters, with a button that saves or deletes the view. */
export function FilterBar() {
  const t = useListWords()
  const screen = useScreen()
  const { view, saved } = useStore(screen.lists)
  const { people, site, me } = useDesk()
  const filters = filtersOf(view, saved)
  const known = view.startsWith('saved:') ? saved.find(({ name }) => view === `saved:${name}`) : undefined
  if (!filters || !(known || view.startsWith('filter:'))) return null
  const canRemove = known && me.role !== 'viewer' && (known.mine || me.role !== 'agent')
  return (
    <div class="filters">
      {chipsOf(filters, { people, teams: site?.teams ?? [], t }).map(({ names, text }) => (
        <button
          type="button"
          key={names.join()}
          class="tag"
          aria-label={t('filter.remove', { name: text })}
          onClick={() => screen.applyFilters(withoutFilters(filters, names))}
        >
          <span class="truncate" dir="auto">
            {text}
          </span>
          <Icon path={close} size={14} />
        </button>
      ))}
      <span class="spacer" />
      {!known && !filters.sla && !filters.waiting_for_customer && !filters.mailbox && me.role !== 'viewer' && (
        <button type="button" class="btn ghost small" onClick={() => screen.open('saveView')}>
          {t('view.save')}
        </button>
      )}
      {canRemove && (
        <button type="button" class="btn ghost small" onClick={() => void screen.removeView(known)}>
          {t('view.remove')}
        </button>
      )}
    </div>
  )
}
