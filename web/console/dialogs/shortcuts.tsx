import { useState } from 'preact/hooks'
import { type ConsoleKey, useWords } from '../../ui/console-words.ts'
import { Icon } from '../../ui/icon.tsx'
import { close } from '../../ui/icons.ts'
import { keyLabels } from '../../ui/keys.ts'
import { COMMANDS, type Command } from '../commands.ts'
import { FORMATS } from '../conversation/formatting.ts'
import { useScreen } from '../use-screen.ts'
import { hasSingleKeyShortcuts, setSingleKeyShortcuts } from '../use-shortcuts.ts'
import { Modal } from './picker.tsx'

const WRITING: readonly (readonly [ConsoleKey, readonly string[]])[] = [
  ['keys.send', ['Enter']],
  ['keys.line', ['Shift', 'Enter']],
  ['write.canned', ['/']],
  ['write.macros', ['\\']],
  ['write.colleagues', ['@']],
  ['keys.next', ['Alt', '↓', '↑']],
  ['keys.edit_last', ['↑']],
  ['keys.leave', ['Esc']],
]

/** Lists the keyboard shortcuts, and lets the agent turn off those with a single key. */
export function ShortcutsDialog() {
  const t = useWords()
  const screen = useScreen()
  const [isOn, setOn] = useState(hasSingleKeyShortcuts)
  const rowsOf = (...groups: Command['group'][]) =>
    COMMANDS.flatMap(({ group, name, key }) => (key && groups.includes(group) ? [[name, keyLabels(key)] as const] : []))
  return (
    <Modal label={t('keys.title')} class="sheet">
      <header class="bar">
        <h2>{t('keys.title')}</h2>
        <span class="gap" />
        <button type="button" class="ib" aria-label={t('close')} onClick={() => screen.open(null)}>
          <Icon path={close} />
        </button>
      </header>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: a scrolling region must be reachable by keyboard */}
      <div class="sheet-groups" tabIndex={0}>
        <ShortcutGroup
          title={t('keys.list')}
          rows={[['keys.next', ['J', 'K', '↓', '↑']], ['bulk.extend', ['Shift', '↓', '↑']], ...rowsOf('list', 'other')]}
        />
        <ShortcutGroup title={t('keys.talk')} rows={rowsOf('talk')} />
        <ShortcutGroup title={t('keys.go')} rows={rowsOf('go')} />
        <ShortcutGroup
          title={t('keys.write')}
          rows={[...WRITING, ...FORMATS.map(({ label, keys }) => [label, keyLabels(keys)] as const)]}
        />
      </div>
      <label class="single">
        <input
          type="checkbox"
          checked={isOn}
          onChange={event => {
            setSingleKeyShortcuts(event.currentTarget.checked)
            setOn(event.currentTarget.checked)
          }}
        />
        <span>
          <b>{t('keys.single')}</b>
          <small>{t('keys.single_why')}</small>
        </span>
      </label>
    </Modal>
  )
}

function ShortcutGroup({
  title,
  rows,
}: {
  title: string
  rows: readonly (readonly [ConsoleKey, readonly string[]])[]
}) {
  const t = useWords()
  return (
    <section>
      <h3>{title}</h3>
      <dl>
        {rows.map(([name, keys]) => (
          <div key={name}>
            <dt>{t(name)}</dt>
            <dd>
              {keys.map(key => (
                <kbd key={key}>{key}</kbd>
              ))}
            </dd>
          </div>
        ))}
      </dl>
    </section>
  )
}
