import { Fragment } from 'preact'
import { useRef, useState } from 'preact/hooks'
import { more, pen } from '../../ui/action-icons.ts'
import { clauseOf } from '../../ui/conditions/rows.ts'
import { hasConditionWarnings } from '../../ui/conditions/warnings.ts'
import { useEditorWords } from '../../ui/conditions/words.ts'
import { trash } from '../../ui/console-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { MenuButton, MenuItem } from '../../ui/menu.tsx'
import { Sentence, SentenceValue } from '../components/sentence.tsx'
import { arrowDown, arrowUp, grip } from '../icons.ts'
import { insertAt, removeAt } from '../list.ts'
import type { TeamSettings } from '../people/people-data.ts'
import { useWords } from '../words.ts'
import { Conditions } from './conditions.tsx'
import { useFacts } from './facts.ts'
import type { Route } from './rules.ts'
import { useConditionWords } from './words.ts'

interface Props {
  routes: readonly Route[]
  teams: readonly TeamSettings[]
  onOpen: (index: number) => void
  onChange: (routes: readonly Route[]) => void
}

/** The ordered rules. The first match wins. To reorder them, drag a handle or press Alt and an arrow key. */
export function RouteList({ routes, teams, onOpen, onChange }: Props) {
  const t = useConditionWords()
  const tEditor = useEditorWords()
  const facts = useFacts('routes')
  const list = useRef<HTMLOListElement>(null)
  const [dragged, setDragged] = useState<number | null>(null)
  const move = (from: number, to: number) => {
    const route = routes[from]
    if (!route || to === from || to < 0 || to >= routes.length) return
    onChange(insertAt(removeAt(routes, from), to, route))
    // The focus follows the moved rule, so that the next key press moves it again.
    list.current?.querySelectorAll<HTMLElement>('.drag-handle')[to]?.focus()
  }
  const fallbackTeams = teams.filter(({ shares }) => shares)
  const hasWarnings = ({ when = [], team }: Route) =>
    (team && !teams.some(each => each.team === team)) || hasConditionWarnings(when.map(clauseOf), facts, tEditor)
  return (
    <ol class="rules" ref={list}>
      {routes.map((route, index) => (
        <li
          key={index}
          class={`rule ${dragged === index ? 'is-dragged' : ''}`}
          draggable
          onDragStart={() => setDragged(index)}
          onDragEnd={() => setDragged(null)}
          onDragOver={event => event.preventDefault()}
          onDrop={event => {
            event.preventDefault()
            if (dragged !== null) move(dragged, index)
          }}
        >
          <button
            type="button"
            class="drag-handle"
            aria-label={t('routing.move_hint', { n: index + 1 })}
            onKeyDown={event => {
              const step = { ArrowUp: -1, ArrowDown: 1 }[event.key]
              if (!step || !event.altKey) return
              event.preventDefault()
              move(index, index + step)
            }}
          >
            <Icon path={grip} size={16} />
          </button>
          <p>
            <RouteSentence route={route} teams={teams} />
          </p>
          <span class="actions">
            {hasWarnings(route) && <span class="tag warn">{t('condition.has_warnings')}</span>}
            {(route.priority ?? 0) > 0 && <span class="tag ok">{t('routing.high_priority')}</span>}
            <MenuButton
              icon={more}
              label={t('action.more_for', { name: t('routing.rule_number', { n: index + 1 }) })}
              buttonClass="icon-button small"
            >
              {() => (
                <>
                  <MenuItem icon={pen} onPick={() => onOpen(index)}>
                    {t('action.edit')}
                  </MenuItem>
                  {index > 0 && (
                    <MenuItem icon={arrowUp} onPick={() => move(index, index - 1)}>
                      {t('action.move_up')}
                    </MenuItem>
                  )}
                  {index < routes.length - 1 && (
                    <MenuItem icon={arrowDown} onPick={() => move(index, index + 1)}>
                      {t('action.move_down')}
                    </MenuItem>
                  )}
                  <MenuItem icon={trash} onPick={() => onChange(removeAt(routes, index))}>
                    {t('action.remove')}
                  </MenuItem>
                </>
              )}
            </MenuButton>
          </span>
        </li>
      ))}
      <li class="rule fallback">
        <span />
        <p>
          {fallbackTeams.length > 0 ? (
            <Sentence
              textKey="routing.fallback_teams"
              values={{ teams: <Joined items={fallbackTeams.map(({ name }) => name)} /> }}
            />
          ) : (
            t('routing.fallback_any')
          )}
        </p>
      </li>
    </ol>
  )
}

function Joined({ items }: { items: readonly string[] }) {
  const t = useWords()
  return items.map((item, index) => (
    <Fragment key={item}>
      {index > 0 && ` ${t('common.and')} `}
      <SentenceValue>{item}</SentenceValue>
    </Fragment>
  ))
}

function RouteSentence({ route, teams }: { route: Route; teams: readonly TeamSettings[] }) {
  const t = useConditionWords()
  const { when = [], skills = [] } = route
  const team = route.team && (teams.find(each => each.team === route.team)?.name ?? t('step.removed_team'))
  const then = team ? (
    <Sentence textKey="routing.to_team" values={{ team: <SentenceValue>{team}</SentenceValue> }} />
  ) : (
    t('routing.to_default')
  )
  return (
    <>
      {when.length > 0 ? (
        <Sentence textKey="routing.summary_if" values={{ conditions: <Conditions when={when} use="routes" />, then }} />
      ) : (
        <Sentence textKey="routing.summary_always" values={{ then }} />
      )}
      {skills.length > 0 && <Sentence textKey="routing.with_skills" values={{ skills: <Joined items={skills} /> }} />}
    </>
  )
}
