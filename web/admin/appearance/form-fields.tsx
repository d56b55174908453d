import { useState } from 'preact/hooks'
import { more, pen } from '../../ui/action-icons.ts'
import { plus, trash } from '../../ui/console-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { localized } from '../../ui/locale.ts'
import { MenuButton, MenuItem } from '../../ui/menu.tsx'
import { Switch } from '../components/form.tsx'
import { arrowDown, arrowUp } from '../icons.ts'
import { insertAt, removeAt, replaceAt } from '../list.ts'
import { useWords } from '../words.ts'
import { FieldSheet } from './field-sheet.tsx'
import type { EditorProps, FormField } from './settings.ts'

const FIELDS_MAX = 8
const BUILT_IN = ['name', 'email'] as const
const CUSTOM_MAX = FIELDS_MAX - BUILT_IN.length

/** Edits the pre-chat form: name and email first, then the custom fields. */
export function FormFields({ settings, language, change }: EditorProps) {
  const t = useWords()
  const [editedIndex, setEditedIndex] = useState<number | null>(null)
  const fields = settings.fields ?? []
  const builtIn = (name: string) => fields.filter(field => field.name === name)
  const custom = fields.filter(({ name }) => !BUILT_IN.some(each => each === name))
  const setCustom = (next: readonly FormField[]) => change({ fields: [...BUILT_IN.flatMap(builtIn), ...next] })
  const setIncluded = (name: string, isIncluded: boolean) => {
    const included = BUILT_IN.flatMap(each =>
      each !== name ? builtIn(each) : isIncluded ? [{ name, required: true }] : [],
    )
    change({ fields: [...included, ...custom] })
  }
  return (
    <>
      {BUILT_IN.map(name => (
        <Switch
          key={name}
          label={t(`appearance.ask_${name}`)}
          isOn={builtIn(name).length > 0}
          onSwitch={isOn => setIncluded(name, isOn)}
        />
      ))}
      {custom.length > 0 && (
        <ul class="rows">
          {custom.map((field, index) => {
            const name = localized(field.label, language) ?? field.name
            const move = (to: number) => setCustom(insertAt(removeAt(custom, index), to, field))
            return (
              <li key={field.name}>
                <div>
                  <b dir="auto">{name}</b>
                  <span class="truncate">
                    {t(`field.type_${field.type ?? 'text'}`)}
                    {field.required && ` · ${t('field.is_required')}`}
                  </span>
                </div>
                <span class="actions">
                  <button
                    type="button"
                    class="icon-button small"
                    aria-label={t('action.edit_named', { name })}
                    onClick={() => setEditedIndex(index)}
                  >
                    <Icon path={pen} size={16} />
                  </button>
                  <MenuButton icon={more} label={t('action.more_for', { name })} buttonClass="icon-button small">
                    {() => (
                      <>
                        {index > 0 && (
                          <MenuItem icon={arrowUp} onPick={() => move(index - 1)}>
                            {t('action.move_up')}
                          </MenuItem>
                        )}
                        {index < custom.length - 1 && (
                          <MenuItem icon={arrowDown} onPick={() => move(index + 1)}>
                            {t('action.move_down')}
                          </MenuItem>
                        )}
                        <MenuItem icon={trash} onPick={() => setCustom(removeAt(custom, index))}>
                          {t('action.remove')}
                        </MenuItem>
                      </>
                    )}
                  </MenuButton>
                </span>
              </li>
            )
          })}
        </ul>
      )}
      {custom.length < CUSTOM_MAX && (
        <button type="button" class="btn ghost small align-start" onClick={() => setEditedIndex(custom.length)}>
          <Icon path={plus} size={14} />
          {t('field.add')}
        </button>
      )}
      {editedIndex !== null && (
        <FieldSheet
          field={custom[editedIndex] ?? null}
          language={language}
          takenNames={[...BUILT_IN, ...removeAt(custom, editedIndex).map(({ name }) => name)]}
          onDone={field => setCustom(replaceAt(custom, editedIndex, field))}
          onClose={() => setEditedIndex(null)}
        />
      )}
    </>
  )
}
