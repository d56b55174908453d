import { clock, more } from '../../ui/action-icons.ts'
import { globe, inbox } from '../../ui/console-icons.ts'
import { useWords } from '../../ui/console-words.ts'
import { Icon } from '../../ui/icon.tsx'
import { useStore } from '../../ui/store.ts'
import type { ViewId } from '../desk/views.ts'
import { useDesk, useScreen } from '../use-screen.ts'

const PLACES = [
  ['mine', 'con.mine', inbox],
  ['waiting', 'con.waiting', clock],
  ['visitors', 'con.visitors', globe],
] as const satisfies readonly (readonly [ViewId, string, string])[]

/** On phones the views are at the thumb. */
export function Tabs() {
  const say = useWords()
  const screen = useScreen()
  const { view: listView, figures } = useStore(screen.lists)
  const view = useStore(screen).page ? null : listView
  const { mine, site } = useDesk()
  const news = mine.filter(({ line }) => line && line.unread > 0).length
  const counts: Partial<Record<ViewId, number>> = { mine: news, waiting: figures.site?.waiting ?? site?.queued ?? 0 }
  return (
    <nav class="tabs" aria-label={say('con.list')}>
      {PLACES.map(([place, name, icon]) => (
        <button
          type="button"
          key={place}
          class={view === place ? 'on' : ''}
          aria-current={view === place}
          onClick={() => screen.openView(place)}
        >
          <Icon path={icon} />
          <span class="cut">{say(name)}</span>
          {Boolean(counts[place]) && <span class="count">{counts[place]}</span>}
        </button>
      ))}
      <button type="button" onClick={() => screen.showCover('side')}>
        <Icon path={more} />
        <span class="cut">{say('more')}</span>
      </button>
    </nav>
  )
}
