import { useState } from 'preact/hooks'
import { search, users } from '../../ui/console-icons.ts'
import { matchesQuery } from '../../ui/find-text.ts'
import { KeyboardHints } from '../../ui/keyboard-hints.tsx'
import { type Group, type Option, Picker } from '../../ui/picker.tsx'
import { ADMINS, CUSTOMERS_URL, groupsFor } from '../sections.ts'
import { settingsBySection } from '../settings-index.ts'
import { useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { findSections, isCustomerImport, isPersonalDataRequest } from './find-sections.ts'

/** How long to wait for a setting to appear, because its section may have to load code and data first. */
const REVEAL_TIMEOUT_MS = 3000
const SETTINGS_MAX = 12

export function SearchDialog({ onClose }: { onClose: () => void }) {
  const t = useWords()
  const { role } = useSite()
  const allowed = groupsFor(role).flatMap(group =>
    group.pages.flatMap(page => page.sections.map(section => ({ group, page, section }))),
  )
  const [query, setQuery] = useState('')
  const sectionOptions = allowed.map(({ group, page, section: { id, name } }) => ({
    key: id,
    text: t(name),
    page: t(page.name),
    icon: group.icon,
    hint: t(name === page.name ? (group.name ?? name) : page.name),
    pick: () => navigate(id),
  }))
  const settings: Option[] = allowed.flatMap(({ group, page, section: { id } }) =>
    (settingsBySection[id] ?? []).map(setting => {
      const [label, targetLabel] = typeof setting === 'string' ? [setting, setting] : setting
      return {
        key: `${id} ${label}`,
        text: t(label),
        icon: group.icon,
        hint: t(page.name),
        pick: () => {
          navigate(id)
          revealSetting(t(targetLabel))
        },
      }
    }),
  )
  const matching = query.trim() ? settings.filter(({ text }) => matchesQuery(text, query)) : []
  const inConsole = [
    isCustomerImport(query) && t('admin.import_customers'),
    isPersonalDataRequest(query) && ADMINS.includes(role) && t('admin.erase_customer'),
  ].flatMap(text => (text ? [{ key: text, text, icon: users, pick: () => location.assign(CUSTOMERS_URL) }] : []))
  const groups: Group[] = [
    { title: t('admin.in_console'), options: inConsole },
    { title: t('admin.sections'), options: findSections(sectionOptions, query) },
    { title: t('admin.settings'), options: matching.slice(0, SETTINGS_MAX) },
  ]
  const pick = (option: Option) => {
    onClose()
    // The closing dialog must restore the focus first.
    setTimeout(option.pick)
  }
  return (
    <Picker
      label={t('admin.search')}
      icon={search}
      groups={groups}
      query={query}
      onQuery={setQuery}
      onPick={pick}
      onClose={onClose}
    >
      <KeyboardHints />
    </Picker>
  )
}

function navigate(section: string) {
  location.hash = section
}

/** Waits for the element with this label to appear, then scrolls to it and focuses it. */
function revealSetting(label: string) {
  const deadline = Date.now() + REVEAL_TIMEOUT_MS
  const tryReveal = () => {
    const found = findByLabel(label)
    if (!found) {
      if (Date.now() < deadline) requestAnimationFrame(tryReveal)
      return
    }
    found.closest('details')?.setAttribute('open', '')
    found.scrollIntoView({ block: 'center' })
    const field = found instanceof HTMLLabelElement ? found.control : null
    const nearby = found
      .closest('.switch-row, fieldset, .field')
      ?.querySelector<HTMLElement>('input, button, select, textarea')
    ;(field ?? nearby ?? found).focus()
  }
  tryReveal()
}

/** Finds the element with this text in the open section, ignoring any hint that follows the text. */
function findByLabel(text: string): HTMLElement | null {
  const texts = document.createTreeWalker(document.querySelector('main') ?? document.body, NodeFilter.SHOW_TEXT)
  while (texts.nextNode()) {
    if (texts.currentNode.textContent?.trim() === text) return texts.currentNode.parentElement
  }
  return null
}
