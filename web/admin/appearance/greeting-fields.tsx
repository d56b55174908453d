import { plus, trash } from '../../ui/console-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { SelectField, TextField } from '../components/form.tsx'
import { removeAt, replaceAt } from '../list.ts'
import { useWords } from '../words.ts'
import { type EditorProps, languageOptions } from './settings.ts'

const TOPICS_MAX = 4
/** The server's limit is 500 bytes, and a character takes at most three. */
const TOPIC_LENGTH_MAX = 160

/** Edits the greeting and the common questions in the selected language. Includes the language selector. */
export function GreetingFields(props: EditorProps & { onLanguage: (language: string) => void }) {
  const { settings, language, change, onLanguage } = props
  const t = useWords()
  const topics = settings.topics?.[language] ?? []
  const setTopics = (texts: readonly string[]) => change({ topics: { ...settings.topics, [language]: texts } })
  const languages = Object.keys({ ...settings.greeting, ...settings.topics })
  const hasTexts = (tag: string) => Boolean(settings.greeting?.[tag] || settings.topics?.[tag]?.length)
  return (
    <>
      <SelectField
        label={t('appearance.language')}
        hint={t('appearance.language_hint')}
        value={language}
        options={languageOptions(languages.filter(hasTexts), language, t)}
        onPick={onLanguage}
      />
      <TextField
        label={t('appearance.greeting')}
        isMultiline
        rows={2}
        maxBytes={500}
        lang={language}
        value={settings.greeting?.[language] ?? ''}
        onText={text => change({ greeting: { ...settings.greeting, [language]: text } })}
      />
      <fieldset class="topics">
        <legend class="label">{t('appearance.topics')}</legend>
        {topics.map((topic, index) => (
          <div key={index}>
            <input
              class="input"
              lang={language}
              dir="auto"
              maxLength={TOPIC_LENGTH_MAX}
              aria-label={t('appearance.topic', { n: index + 1 })}
              value={topic}
              onInput={event => setTopics(replaceAt(topics, index, event.currentTarget.value))}
            />
            <button
              type="button"
              class="icon-button"
              aria-label={t('action.remove_named', { name: topic || t('appearance.topic', { n: index + 1 }) })}
              onClick={() => setTopics(removeAt(topics, index))}
            >
              <Icon path={trash} size={16} />
            </button>
          </div>
        ))}
        {topics.length < TOPICS_MAX && (
          <button type="button" class="btn ghost small" onClick={() => setTopics([...topics, ''])}>
            <Icon path={plus} size={14} />
            {t('appearance.add_topic')}
          </button>
        )}
      </fieldset>
    </>
  )
}
