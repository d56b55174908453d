import type { AttributeView } from '../../api/types.ts'
import { type FileColumn, normalizeHeader } from '../../ui/import/table.ts'
import { sanitizeName, truncate } from '../../ui/text.ts'
import { isAdmin } from '../permissions.ts'
import { useDesk } from '../use-screen.ts'
import { type ImportFile, keyOf, TITLES } from './import-rows.ts'
import { useCustomerWords } from './words.ts'

const NEW_ATTRIBUTE = 'new'
/** An attribute's name has at most 64 bytes, and its title 128. */
const NAME_CHARS_MAX = 16
const TITLE_CHARS_MAX = 32
const SHOWN_CHARS_MAX = 60

interface Props {
  file: ImportFile
  /** `added` is an attribute that the site does not have yet. */
  onMap(index: number, key: string | null, added?: AttributeView): void
}

function newAttribute({ title, index }: FileColumn, existing: readonly AttributeView[]): AttributeView {
  const base = Array.from(normalizeHeader(title)).slice(0, NAME_CHARS_MAX).join('')
  const isTaken = !base || base in TITLES || existing.some(({ name }) => name.toLowerCase() === base)
  const name = isTaken ? `column-${index + 1}` : base
  return { whose: 'visitor', name, type: 'text', title: truncate(sanitizeName(title), TITLE_CHARS_MAX), options: [] }
}

/** Lets the user choose the field for each column of the file. */
export function ColumnMapping({ file: { fileColumns, attributes }, onMap }: Props) {
  const t = useCustomerWords()
  const canAdd = isAdmin(useDesk().me.role)
  if (fileColumns.length === 0) return null
  const fields = [
    ...Object.entries(TITLES).map(([key, title]) => [key, t(title)]),
    ['given', t('import.first_name')],
    ['family', t('import.last_name')],
    ...attributes.map(attribute => [keyOf(attribute), attribute.title || attribute.name]),
    ...(canAdd ? [[NEW_ATTRIBUTE, t('import.new_attribute')]] : []),
  ]
  const choose = (column: FileColumn, key: string) => {
    const added = key === NEW_ATTRIBUTE ? newAttribute(column, attributes) : undefined
    onMap(column.index, added ? keyOf(added) : key || null, added)
  }
  const shorten = (text: string) => truncate(sanitizeName(text), SHOWN_CHARS_MAX)
  return (
    <div class="import-preview import-mapping">
      <table class="preview-table" aria-label={t('import.mapping')}>
        <thead>
          <tr>
            <th>{t('import.column')}</th>
            <th>{t('import.field')}</th>
            <th>{t('import.example')}</th>
          </tr>
        </thead>
        <tbody>
          {fileColumns.map(column => (
            <tr key={column.index}>
              <th scope="row" dir="auto">
                {shorten(column.title)}
              </th>
              <td>
                <select
                  class="input"
                  aria-label={t('import.field_of', { name: shorten(column.title) })}
                  value={column.key ?? ''}
                  onChange={event => choose(column, event.currentTarget.value)}
                >
                  <option value="">{t('import.skip')}</option>
                  {fields.map(([key, title]) => (
                    <option key={key} value={key}>
                      {title}
                    </option>
                  ))}
                </select>
              </td>
              <td dir="auto">{shorten(column.example)}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  )
}
