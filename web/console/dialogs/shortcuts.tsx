import { useState } from 'preact/hooks'
import { FORMATS } from '../../ui/format/formatting.ts'
import { HelpLink } from '../../ui/help-link.tsx'
import { Icon } from '../../ui/icon.tsx'
import { close } from '../../ui/icons.ts'
import { keyLabels } from '../../ui/keys.ts'
import { COMMANDS, type Command } from '../commands.ts'
import { consoleHelp } from '../help.ts'
import { useScreen } from '../use-screen.ts'
import { hasSingleKeyShortcuts, setSingleKeyShortcuts } from '../use-shortcuts.ts'
import { Modal } from './picker.tsx'
import { type DialogKey, useDialogWords } from './words.ts'

const COMPOSER_SHORTCUTS: readonly (readonly [DialogKey, readonly string[]])[] = [
  ['shortcuts.send', ['Enter']],
  ['shortcuts.new_line', ['Shift', 'Enter']],
  ['composer.canned', ['/']],
  ['composer.macros', ['\\']],
  ['composer.teammates', ['@']],
  ['shortcuts.next', ['Alt', '↓', '↑']],
  ['shortcuts.edit_last', ['↑']],
  ['shortcuts.close', ['Esc']],
]

/** Lists the keyboard shortcuts, and lets the agent turn off those with a single key. */
export function ShortcutsDialog() {
  const t = useDialogWords()
  const screen = useScreen()
  const [isOn, setOn] = useState(hasSingleKeyShortcuts)
  const rowsOf = (...groups: Command['group'][]) =>
    COMMANDS.flatMap(({ group, name, key }) => (key && groups.includes(group) ? [[name, keyLabels(key)] as const] : []))
  return (
    <Modal label={t('shortcuts.title')} class="sheet">
      <header class="bar">
        <h2>{t('shortcuts.title')}</h2>
        <HelpLink target={consoleHelp} label={t('shortcuts.help')} />
        <span class="spacer" />
        <button type="button" class="icon-button" aria-label={t('close')} data-first onClick={() => screen.open(null)}>
          <Icon path={close} />
        </button>
      </header>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: a scrolling region must be reachable by keyboard */}
      <div class="sheet-groups" tabIndex={0}>
        <ShortcutGroup
          title={t('shortcuts.inbox')}
          rows={[
            ['shortcuts.next', ['J', 'K', '↓', '↑']],
            ['bulk.select_range', ['Shift', '↓', '↑']],
            ...rowsOf('list', 'other'),
          ]}
        />
        <ShortcutGroup title={t('shortcuts.conversation')} rows={rowsOf('conversation')} />
        <ShortcutGroup title={t('shortcuts.go_to')} rows={rowsOf('go')} />
        <ShortcutGroup
          title={t('shortcuts.composer')}
          rows={[...COMPOSER_SHORTCUTS, ...FORMATS.map(({ label, keys }) => [label, keyLabels(keys)] as const)]}
        />
      </div>
      <label class="single-key-toggle">
        <input
          type="checkbox"
          checked={isOn}
          onChange={event => {
            setSingleKeyShortcuts(event.currentTarget.checked)
            setOn(event.currentTarget.checked)
          }}
        />
        <span>
          <b>{t('shortcuts.single_key')}</b>
          <small>{t('shortcuts.single_key_hint')}</small>
        </span>
      </label>
    </Modal>
  )
}

function ShortcutGroup({ title, rows }: { title: string; rows: readonly (readonly [DialogKey, readonly string[]])[] }) {
  const t = useDialogWords()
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
