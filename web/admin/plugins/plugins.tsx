import { useEffect, useState } from 'preact/hooks'
import { titleOf } from '../bots/bot.ts'
import type { Bots } from '../bots/types.ts'
import { EditableList } from '../components/editable-list.tsx'
import { ErrorMessage } from '../components/feedback.tsx'
import { Example, FirstStep, useFirstStepWords } from '../components/first-step.tsx'
import { RowSwitch } from '../components/form.tsx'
import { DeadLetters } from '../integrations/dead-letters.tsx'
import { useAction, useResource, useSite } from '../site/use-site.ts'
import { ErrorsSheet } from './errors-sheet.tsx'
import { type Plugin, type PluginList, type PluginStatus, pluginPath } from './plugin.ts'
import { PluginSheet } from './plugin-sheet.tsx'
import { SAMPLES, type Sample } from './samples.ts'
import './plugins.css'
import { usePluginWords } from './words.ts'

const POLL_MS = 10_000
const STATE_COLORS = { running: 'ok', off: 'warn', paused: 'danger' } as const

type SheetName = 'undelivered' | 'errors'

/** The site's plug-ins, with their state and errors. */
export function Plugins() {
  const t = useFirstStepWords()
  const [sample, setSample] = useState<Sample | null>(null)
  const [opened, open] = useState<{ sheet: SheetName; name: string } | null>(null)
  const close = () => open(null)
  return (
    <>
      <EditableList<PluginList, Plugin>
        description="plugins.description"
        addLabel="plugins.new"
        path="plugins"
        rows={({ plugins }) => plugins}
        nameOf={({ name }) => name}
        pathOf={({ name }) => pluginPath(name)}
        removeWarning="plugins.remove_warning"
        renderRow={plugin => <PluginRow plugin={plugin} onOpen={sheet => open({ sheet, name: plugin.name })} />}
        empty={add => (
          <FirstStep feature="plugins" addLabel="plugins.new" onAdd={add}>
            {SAMPLES.map(each => (
              <Example
                key={each.name}
                title={t(`plugin_sample.${each.name}`)}
                text={t(`plugin_sample.${each.name}_about`)}
                onPick={() => {
                  setSample(each)
                  add()
                }}
              />
            ))}
          </FirstStep>
        )}
        edit={(plugin, onClose, others) => (
          <PluginSheet
            plugin={plugin}
            sample={sample}
            others={others}
            onClose={() => {
              setSample(null)
              onClose()
            }}
          />
        )}
      />
      {opened?.sheet === 'undelivered' && (
        <DeadLetters name={opened.name} ownerPath={pluginPath(opened.name)} onClose={close} />
      )}
      {opened?.sheet === 'errors' && <ErrorsSheet name={opened.name} onClose={close} />}
    </>
  )
}

function PluginRow({ plugin, onOpen }: { plugin: Plugin; onOpen: (sheet: SheetName) => void }) {
  const t = usePluginWords()
  const site = useSite()
  const path = pluginPath(plugin.name)
  const status = useResource<PluginStatus>(path).value
  const { act, problem } = useAction()
  useEffect(() => {
    const timer = setInterval(() => document.hidden || void site.load(path), POLL_MS)
    return () => clearInterval(timer)
  }, [site, path])
  const setEnabled = (on: boolean) => act(() => site.write('PUT', path, { on }, { changes: ['plugins', path] }))
  return (
    <div class="item-summary">
      <RowSwitch label={plugin.name} isOn={plugin.on} onSwitch={on => void setEnabled(on)} />
      <div class="plugin-row">
        <p>
          <b>{plugin.name}</b>
          {status && <Status status={status} onOpen={onOpen} />}
        </p>
        <UsageSummary plugin={plugin} />
        {status?.partial && <p class="hint">{t('reports.partial')}</p>}
        <ErrorMessage problem={problem} />
      </div>
    </div>
  )
}

function Status({ status, onOpen }: { status: PluginStatus; onOpen: (sheet: SheetName) => void }) {
  const t = usePluginWords()
  const counts = (['calls', 'failures', 'retrying'] as const).filter(count => status[count] > 0)
  return (
    <>
      <span class={`tag ${STATE_COLORS[status.state]}`}>{t(`plugin.${status.state}`)}</span>
      <span class="muted numeric">{counts.map(count => t(`plugin.${count}`, { n: status[count] })).join(' · ')}</span>
      {status.errors.length > 0 && (
        <button type="button" class="btn ghost small" onClick={() => onOpen('errors')}>
          {t('plugin.errors')}
        </button>
      )}
      {status.dead > 0 && (
        <button type="button" class="btn ghost small" onClick={() => onOpen('undelivered')}>
          {t('webhook.undelivered_count', { n: status.dead })}
        </button>
      )}
    </>
  )
}

function UsageSummary({ plugin: { name, filter, events } }: { plugin: Plugin }) {
  const t = usePluginWords()
  const bots = useResource<Bots>('bots').value?.bots.filter(({ plugins }) => plugins.includes(name))
  const uses = [
    filter && t('plugin.filters'),
    events.length && t('plugin.event_list', { names: events.join(', ') }),
    bots?.length && t('plugin.bot_list', { names: bots.map(titleOf).join(', ') }),
  ]
  return <p class="muted">{uses.filter(Boolean).join(' · ') || (bots && t('plugin.unused'))}</p>
}
