import type { ComponentChildren } from 'preact'
import { plus, trash } from '../../ui/console-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { useWords } from '../words.ts'

interface RowsProps {
  title: string
  hint: string
  addText: string
  /** Null if the list is full. */
  onAdd: (() => void) | null
  children: ComponentChildren
}

/** A list of editable rows, with a button to add one. */
export function Rows({ title, hint, addText, onAdd, children }: RowsProps) {
  return (
    <fieldset class="field-rows">
      <legend class="label">{title}</legend>
      {children}
      {onAdd && (
        <button type="button" class="btn ghost small align-start" onClick={onAdd}>
          <Icon path={plus} size={14} />
          {addText}
        </button>
      )}
      <p class="hint">{hint}</p>
    </fieldset>
  )
}

export function Remove({ name, onClick }: { name: string; onClick: () => void }) {
  const t = useWords()
  return (
    <button type="button" class="icon-button" aria-label={t('action.remove_named', { name })} onClick={onClick}>
      <Icon path={trash} size={16} />
    </button>
  )
}
