import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { pen } from '../../ui/action-icons.ts'
import { plus, trash } from '../../ui/console-icons.ts'
import { matchesQuery } from '../../ui/find-text.ts'
import { Icon } from '../../ui/icon.tsx'
import { useAction, useResource, useSite } from '../site/use-site.ts'
import { type AdminKey, useWords } from '../words.ts'
import { ErrorMessage } from './feedback.tsx'
import { type Feature, FirstStep } from './first-step.tsx'
import { TextField } from './form.tsx'
import { AsyncContent, EmptyState, PageActions } from './section.tsx'

/** Lists with at least this many rows get a search field. */
const SEARCH_ROWS_MIN = 10

interface EditableListProps<Value, Row> {
  /** Shown above the list. */
  description: AdminKey
  addLabel: AdminKey
  path: string
  rows: (value: Value) => readonly Row[]
  nameOf: (row: Row) => string
  /** Renders the content of a row. */
  renderRow: (row: Row) => ComponentChildren
  /** Text that the search matches in addition to the name. */
  searchTextOf?: (row: Row) => string
  /** The API path that deletes a row. Without it, rows have no remove button. */
  pathOf?: (row: Row) => string
  /** Explains the effect of removing a row in the confirmation dialog. */
  removeWarning?: AdminKey
  /** Renders the form for a row, or for a new one if `row` is null. The names of `others` are taken. */
  edit: (row: Row | null, onClose: () => void, others: readonly Row[]) => ComponentChildren
  /** Extra buttons for a row, shown before its edit and remove buttons. */
  actions?: (row: Row) => ComponentChildren
  /** The feature to introduce while the list is empty, or a custom introduction. `add` opens the form for a new row. */
  empty: Feature | ((add: () => void) => ComponentChildren)
  /** Hides the buttons that add, edit and remove rows. */
  isReadOnly?: boolean
  /** Shown next to the button that adds a row. */
  children?: ComponentChildren
}

/** A list of named items, such as canned replies, macros or labels, with a form to edit each one. */
export function EditableList<Value, Row>(props: EditableListProps<Value, Row>) {
  const {
    description,
    addLabel,
    path,
    rows,
    nameOf,
    renderRow,
    searchTextOf,
    pathOf,
    removeWarning,
    edit,
    actions,
    empty,
    children,
  } = props
  const t = useWords()
  const site = useSite()
  const resource = useResource<Value>(path)
  const [opened, open] = useState<{ row: Row | null } | null>(null)
  const [query, setQuery] = useState('')
  const { act, problem } = useAction()
  const remove = async (row: Row) => {
    const title = t('confirm.remove', { name: nameOf(row) })
    const question = {
      title,
      ...(removeWarning && { text: t(removeWarning) }),
      confirmLabel: t('action.remove'),
      cancelLabel: t('cancel'),
    }
    if (pathOf && (await site.confirm(question))) await act(() => site.write('DELETE', pathOf(row)))
  }
  const add = () => open({ row: null })
  const others = resource.value ? rows(resource.value).filter(row => row !== opened?.row) : []
  const isIntroShown = resource.value && rows(resource.value).length === 0
  const isMatch = (row: Row) => matchesQuery(`${nameOf(row)} ${searchTextOf?.(row) ?? ''}`, query)
  return (
    <>
      <PageActions>
        {children}
        {!isIntroShown && !props.isReadOnly && (
          <button type="button" class="btn primary small" onClick={add}>
            <Icon path={plus} size={14} />
            {t(addLabel)}
          </button>
        )}
      </PageActions>
      <p class="description">{t(description)}</p>
      <ErrorMessage problem={problem} />
      <AsyncContent path={path} resource={resource}>
        {value => {
          const all = rows(value)
          if (isIntroShown && typeof empty === 'function') return empty(add)
          if (isIntroShown && typeof empty === 'string')
            return <FirstStep feature={empty} addLabel={addLabel} onAdd={props.isReadOnly ? undefined : add} />
          const matches = all.filter(isMatch)
          return (
            <>
              {all.length >= SEARCH_ROWS_MIN && (
                <TextField label={t('action.search')} value={query} onText={setQuery} />
              )}
              {matches.length === 0 && <EmptyState title={t('empty.no_results')} />}
              <ul class="rows">
                {matches.map(row => (
                  <li key={nameOf(row)}>
                    <div>{renderRow(row)}</div>
                    <span class="actions">
                      {actions?.(row)}
                      {!props.isReadOnly && (
                        <button
                          type="button"
                          class="icon-button small"
                          aria-label={t('action.edit_named', { name: nameOf(row) })}
                          onClick={() => open({ row })}
                        >
                          <Icon path={pen} size={16} />
                        </button>
                      )}
                      {pathOf && !props.isReadOnly && (
                        <button
                          type="button"
                          class="icon-button small"
                          aria-label={t('action.remove_named', { name: nameOf(row) })}
                          onClick={() => void remove(row)}
                        >
                          <Icon path={trash} size={16} />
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
