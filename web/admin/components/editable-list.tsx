import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { pen } from '../../ui/action-icons.ts'
import { plus } from '../../ui/console-icons.ts'
import { matchesQuery } from '../../ui/find-text.ts'
import { Icon } from '../../ui/icon.tsx'
import { close } from '../../ui/icons.ts'
import { useAction, useResource, useSite } from '../site/use-site.ts'
import { type AdminKey, useWords } from '../words.ts'
import { ErrorMessage } from './feedback.tsx'
import { TextField } from './form.tsx'
import { AsyncContent, EmptyState, SectionTitle } from './section.tsx'

/** From so many rows on there is a field to search in. */
const SEARCH_FROM = 10

interface EditableListProps<Value, Row> {
  title: AdminKey
  /** What the list is for. */
  about: AdminKey
  /** Of the button that adds one. */
  one: AdminKey
  path: string
  rows: (value: Value) => readonly Row[]
  nameOf: (row: Row) => string
  /** What is told of a row beside its name. */
  draw: (row: Row) => ComponentChildren
  /** What else a search looks at. */
  textOf?: (row: Row) => string
  /** To remove a row. Left out: rows are removed elsewhere. */
  pathOf?: (row: Row) => string
  /** What removing does, for the question. */
  removing?: AdminKey
  /** `others`: those that are there beside it, whose names are taken. */
  edit: (row: Row | null, onClose: () => void, others: readonly Row[]) => ComponentChildren
  /** More buttons for a row, before those that edit and remove it. */
  actions?: (row: Row) => ComponentChildren
  /** Replaces the default empty state and the button that adds a row. `add` opens the form for a new row. */
  empty?: (add: () => void) => ComponentChildren
  /** Hides the buttons that add, edit and remove rows. */
  isReadOnly?: boolean
  /** Beside the button that adds one. */
  children?: ComponentChildren
}

/** A list of named things, each with a form to change it: canned replies, macros, labels and the like. */
export function EditableList<Value, Row>(props: EditableListProps<Value, Row>) {
  const { title, about, one, path, rows, nameOf, draw, textOf, pathOf, removing, edit, actions, empty, children } =
    props
  const say = useWords()
  const site = useSite()
  const known = useResource<Value>(path)
  const [opened, open] = useState<{ row: Row | null } | null>(null)
  const [query, setQuery] = useState('')
  const { act, problem } = useAction()
  const remove = async (row: Row) => {
    const title = say('ask.remove', { name: nameOf(row) })
    const question = { title, ...(removing && { text: say(removing) }), go: say('do.remove'), stay: say('cancel') }
    if (pathOf && (await site.confirm(question))) await act(() => site.write('DELETE', pathOf(row)))
  }
  const others = known.value ? rows(known.value).filter(row => row !== opened?.row) : []
  const isIntroShown = empty && known.value && rows(known.value).length === 0
  const isFound = (row: Row) => matchesQuery(`${nameOf(row)} ${textOf?.(row) ?? ''}`, query)
  return (
    <>
      <SectionTitle of={say(title)}>
        {children}
        {!isIntroShown && !props.isReadOnly && (
          <button type="button" class="btn main small" onClick={() => open({ row: null })}>
            <Icon path={plus} size={14} />
            {say(one)}
          </button>
        )}
      </SectionTitle>
      <p class="about">{say(about)}</p>
      <ErrorMessage problem={problem} />
      <AsyncContent path={path} known={known}>
        {value => {
          const all = rows(value)
          if (isIntroShown) return empty(() => open({ row: null }))
          const found = all.filter(isFound)
          return (
            <>
              {all.length >= SEARCH_FROM && <TextField label={say('do.search')} value={query} onText={setQuery} />}
              {found.length === 0 && <EmptyState title={say(all.length ? 'empty.found' : 'say.nothing')} />}
              <ul class="rows">
                {found.map(row => (
                  <li key={nameOf(row)}>
                    <div>{draw(row)}</div>
                    <span class="acts">
                      {actions?.(row)}
                      {!props.isReadOnly && (
                        <button
                          type="button"
                          class="ib small"
                          aria-label={say('do.edit_one', { name: nameOf(row) })}
                          onClick={() => open({ row })}
                        >
                          <Icon path={pen} size={16} />
                        </button>
                      )}
                      {pathOf && !props.isReadOnly && (
                        <button
                          type="button"
                          class="ib small"
                          aria-label={say('do.remove_one', { name: nameOf(row) })}
                          onClick={() => void remove(row)}
                        >
                          <Icon path={close} size={16} />
                        </button>
                      )}
                    </span>
                  </li>
                ))}
              </ul>
            </>
          )
        }}
      </AsyncContent>
      {opened && edit(opened.row, () => open(null), others)}
    </>
  )
}
