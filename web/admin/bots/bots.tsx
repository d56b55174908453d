import { useEffect, useState } from 'preact/hooks'
import { file, more } from '../../ui/action-icons.ts'
import { MenuButton, MenuItem } from '../../ui/menu.tsx'
import { EditableList } from '../components/editable-list.tsx'
import { ErrorMessage } from '../components/feedback.tsx'
import { RowSwitch } from '../components/form.tsx'
import { EmptyState } from '../components/section.tsx'
import { Sentence } from '../components/sentence.tsx'
import { Conditions } from '../routing/conditions.tsx'
import { ADMINS } from '../sections.ts'
import { useAction, useResource, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { AccuracySheet } from './accuracy-sheet.tsx'
import { botPath, titleOf } from './bot.ts'
import { BotSheet } from './bot-sheet.tsx'
import './bots.css'
import { FirstSteps, MissingEntries } from './first-steps.tsx'
import { ModelSheet } from './model-sheet.tsx'
import { ReplaySheet } from './replay-sheet.tsx'
import { TestBox } from './test-box.tsx'
import type { Bot, Bots as BotList } from './types.ts'

const POLL_MS = 2000

/** The site's bots, from the highest priority to the lowest, and a box to try them. Only admins can edit. */
export function Bots() {
  const t = useWords()
  const site = useSite()
  const isAdmin = ADMINS.includes(site.role)
  const bots = byPriority(useResource<BotList>('bots').value?.bots ?? [])
  const [opened, open] = useState<{ sheet: 'accuracy' | 'model' | 'replay'; name: string } | null>(null)
  const openedBot = bots.find(({ name }) => name === opened?.name)
  // Nodes train in the background, and notice new entries only after a few seconds.
  const isChanging = bots.some(({ model, webhook }) => model.state !== 'ready' && !webhook)
  useEffect(() => {
    if (!isChanging) return
    const timer = setInterval(() => document.hidden || void site.load('bots'), POLL_MS)
    return () => clearInterval(timer)
  }, [site, isChanging])
  return (
    <>
      <EditableList<BotList, Bot>
        description="bots.description"
        addLabel="bots.new"
        path="bots"
        rows={list => byPriority(list.bots)}
        nameOf={bot => (bots.filter(each => titleOf(each) === titleOf(bot)).length > 1 ? bot.name : titleOf(bot))}
        searchTextOf={({ name }) => name}
        pathOf={({ name }) => botPath(name)}
        removeWarning="bots.remove_warning"
        isReadOnly={!isAdmin}
        empty={add =>
          isAdmin ? <FirstSteps onCreate={add} /> : <EmptyState title={t('bots.none')} text={t('bots.none_hint')} />
        }
        renderRow={bot => <BotRow bot={bot} isAdmin={isAdmin} />}
        actions={bot =>
          !bot.webhook && (
            <>
              <button type="button" class="btn small" onClick={() => open({ sheet: 'replay', name: bot.name })}>
                {t('replay.open')}
              </button>
              {isAdmin && (
                <>
                  <button type="button" class="btn small" onClick={() => open({ sheet: 'accuracy', name: bot.name })}>
                    {t('accuracy.check')}
                  </button>
                  <MenuButton
                    icon={more}
                    label={t('action.more_for', { name: titleOf(bot) })}
                    buttonClass="icon-button small"
                  >
                    {() => (
                      <MenuItem icon={file} onPick={() => open({ sheet: 'model', name: bot.name })}>
                        {t('model.file')}
                      </MenuItem>
                    )}
                  </MenuButton>
                </>
              )}
            </>
          )
        }
        edit={(bot, onClose) => <BotSheet bot={bot} taken={bots.map(({ name }) => name)} onClose={onClose} />}
      />
      {isAdmin && bots.some(({ webhook }) => !webhook) && <MissingEntries />}
      {bots.length > 0 && <TestBox bots={bots} />}
      {openedBot && opened?.sheet === 'accuracy' && <AccuracySheet bot={openedBot} onClose={() => open(null)} />}
      {openedBot && opened?.sheet === 'replay' && <ReplaySheet bot={openedBot} onClose={() => open(null)} />}
      {openedBot && opened?.sheet === 'model' && <ModelSheet bot={openedBot} onClose={() => open(null)} />}
    </>
  )
}

const byPriority = (bots: readonly Bot[]) => [...bots].sort((a, b) => b.priority - a.priority)

function BotRow({ bot, isAdmin }: { bot: Bot; isAdmin: boolean }) {
  const t = useWords()
  const site = useSite()
  const { act, problem } = useAction()
  const setEnabled = (on: boolean) => act(() => site.write('PUT', botPath(bot.name), { on }))
  const hours = t(`bots.when_${bot.hours}`)
  return (
    <div class="item-summary">
      {isAdmin && <RowSwitch label={titleOf(bot)} isOn={bot.on} onSwitch={on => void setEnabled(on)} />}
      <div class="bot-row">
        <p>
          <b dir="auto">{titleOf(bot)}</b> <ModelState bot={bot} />{' '}
          {!isAdmin && !bot.on && <span class="tag">{t('bots.off')}</span>}
        </p>
        <p>
          {bot.when.length > 0 ? (
            <Sentence
              textKey="bots.answers_if"
              values={{ hours, conditions: <Conditions when={bot.when} use="bots" /> }}
            />
          ) : (
            t('bots.answers_all', { hours })
          )}
        </p>
        {bot.model.partial && <p class="hint">{t('model.partial')}</p>}
        {bot.model.error && (
          <p class="hint error" lang="en">
            {bot.model.error}
          </p>
        )}
        <ErrorMessage problem={problem} />
      </div>
    </div>
  )
}

const STATE_COLORS = { ready: 'ok', training: 'info', empty: 'warn', failed: 'danger' } as const

function ModelState({ bot: { model, webhook } }: { bot: Bot }) {
  const t = useWords()
  if (webhook) return <span class="tag">{t('bots.custom')}</span>
  const details = [
    model.entries > 0 && t('knowledge.count', { n: model.entries }),
    model.source === 'file' && t('model.file'),
    model.encoder && t('model.encoder'),
  ]
  return (
    <>
      <span class={`tag ${STATE_COLORS[model.state]}`}>{t(`model.${model.state}`)}</span>{' '}
      <span class="muted numeric">{details.filter(Boolean).join(' · ')}</span>
    </>
  )
}
