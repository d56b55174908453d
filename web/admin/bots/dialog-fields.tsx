import { useState } from 'preact/hooks'
import { SelectField, Switch, TextField } from '../components/form.tsx'
import { removeAt } from '../list.ts'
import { useWords } from '../words.ts'
import { BUTTON_TEXTS, type DraftProps, LINE_CLASSES, MESSAGE_TEXTS, withText } from './bot.ts'
import { Remove, Rows } from './rows.tsx'
import { useEntrySearch } from './use-entry-search.ts'

const MENU_MAX = 6
const PHRASES_MAX = 100
const OPTIONS_MAX = 50
const LANGUAGES = ['en', 'zh', 'de', 'es', 'fr', 'it', 'ja', 'ko', 'nl', 'pl', 'pt', 'ru', 'tr', 'vi']

/** The part of the bot editor for feedback, the welcome menu and the site's own phrases. */
export function DialogFields({ draft, change }: DraftProps) {
  const t = useWords()
  return (
    <>
      <Switch
        label={t('bots.feedback')}
        hint={t('bots.feedback_hint')}
        isOn={draft.feedback}
        onSwitch={feedback => change({ feedback })}
      />
      <MenuFields draft={draft} change={change} />
      <PhraseFields draft={draft} change={change} />
    </>
  )
}

/** Replaces the bot's built-in texts, one language at a time. */
export function TextsFields({ draft, change }: DraftProps) {
  const t = useWords()
  const [language, setLanguage] = useState(draft.texts[0]?.language ?? (t.locale.startsWith('zh') ? 'zh' : 'en'))
  const names = new Intl.DisplayNames(t.locale, { type: 'language' })
  const languages = [...new Set([...LANGUAGES, ...draft.texts.map(text => text.language)])]
  return (
    <>
      <SelectField
        label={t('bots.texts_language')}
        hint={t('bots.texts_hint')}
        value={language}
        options={languages.map(code => [code, names.of(code) ?? code] as const)}
        onPick={setLanguage}
      />
      {[...MESSAGE_TEXTS, ...BUTTON_TEXTS].map((name, index) => (
        <TextField
          key={name}
          label={t(`bots.text_${name}`)}
          placeholder={t('bots.texts_default')}
          lang={language}
          maxBytes={index < MESSAGE_TEXTS.length ? 1000 : 200}
          value={draft.texts.find(text => text.language === language && text.name === name)?.text ?? ''}
          onText={text => change({ texts: withText(draft.texts, { language, name, text }) })}
        />
      ))}
    </>
  )
}

function MenuFields({ draft: { menu }, change }: DraftProps) {
  const t = useWords()
  const { setText, resource } = useEntrySearch(OPTIONS_MAX)
  const entries = (resource.value?.page.entries ?? []).filter(entry => !entry.agents_only && entry.questions.length > 0)
  return (
    <Rows
      title={t('bots.menu')}
      hint={t('bots.menu_hint')}
      addText={t('bots.menu_add')}
      onAdd={menu.length < MENU_MAX ? () => change({ menu: [...menu, ''] }) : null}
    >
      {menu.map((name, index) => (
        <div key={index} class="menu-row">
          <input
            class="input"
            required
            list="menu-entries"
            aria-label={t('bots.menu_entry')}
            placeholder={t('bots.menu_entry')}
            value={name}
            onInput={({ currentTarget: { value } }) => {
              setText(value)
              change({ menu: menu.map((old, each) => (each === index ? value : old)) })
            }}
          />
          <Remove name={name || t('bots.menu_entry')} onClick={() => change({ menu: removeAt(menu, index) })} />
        </div>
      ))}
      <datalist id="menu-entries">
        {entries.map(({ name }) => (
          <option key={name} value={name} />
        ))}
      </datalist>
    </Rows>
  )
}

function PhraseFields({ draft: { phrases }, change }: DraftProps) {
  const t = useWords()
  const edit = (index: number, part: Partial<(typeof phrases)[number]>) =>
    change({ phrases: phrases.map((phrase, each) => (each === index ? { ...phrase, ...part } : phrase)) })
  const add = () => change({ phrases: [...phrases, { class: 'person', text: '' }] })
  return (
    <Rows
      title={t('bots.phrases')}
      hint={t('bots.phrases_hint')}
      addText={t('bots.phrase_add')}
      onAdd={phrases.length < PHRASES_MAX ? add : null}
    >
      {phrases.map((phrase, index) => (
        <div key={index}>
          <SelectField
            label={t('bots.phrase_class')}
            isLabelHidden
            value={phrase.class}
            options={LINE_CLASSES.map(name => [name, t(`bots.class_${name}`)] as const)}
            onPick={name => edit(index, { class: name })}
          />
          <input
            class="input"
            required
            aria-label={t('bots.phrase')}
            placeholder={t('bots.phrase')}
            value={phrase.text}
            onInput={event => edit(index, { text: event.currentTarget.value })}
          />
          <Remove
            name={phrase.text || t('bots.phrase')}
            onClick={() => change({ phrases: removeAt(phrases, index) })}
          />
        </div>
      ))}
    </Rows>
  )
}
