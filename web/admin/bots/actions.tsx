import { useState } from 'preact/hooks'
import { EditableList } from '../components/editable-list.tsx'
import { EmptyState } from '../components/section.tsx'
import { useWords } from '../words.ts'
import { ActionSheet, actionPath } from './action-sheet.tsx'
import { ActionTest } from './action-test.tsx'
import './bots.css'
import type { HttpAction, HttpActions } from './types.ts'

/** The HTTP requests that entries can send for verified visitors. */
export function Actions() {
  const t = useWords()
  return (
    <EditableList<HttpActions, HttpAction>
      description="http_action.description"
      addLabel="http_action.new"
      path="bot-actions"
      rows={list => list.actions}
      nameOf={({ name }) => name}
      pathOf={({ name }) => actionPath(name)}
      removeWarning="http_action.remove_warning"
      empty={add => (
        <EmptyState title={t('http_action.empty')} text={t('http_action.empty_description')}>
          <button type="button" class="btn primary" onClick={add}>
            {t('http_action.new')}
          </button>
        </EmptyState>
      )}
      renderRow={action => <ActionRow action={action} />}
      edit={(action, onClose, others) => (
        <ActionSheet action={action} taken={others.map(({ name }) => name)} onClose={onClose} />
      )}
    />
  )
}

function ActionRow({ action }: { action: HttpAction }) {
  const t = useWords()
  const [isTesting, setTesting] = useState(false)
  const { name, method, url } = action
  return (
    <div class="llm-row">
      <p>
        <b>{name}</b> {method !== 'GET' && <span class="tag">{t('http_action.confirmed')}</span>}
      </p>
      <span class="truncate">{`${method} ${url}`}</span>
      <p class="button-row">
        <button type="button" class="btn small" onClick={() => setTesting(true)}>
          {t('http_action.test')}
        </button>
      </p>
      {isTesting && <ActionTest action={action} onClose={() => setTesting(false)} />}
    </div>
  )
}
