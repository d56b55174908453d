import { useState } from 'preact/hooks'
import { CheckboxGroup } from '../components/form.tsx'
import type { PluginList } from '../plugins/plugin.ts'
import { useResource } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import type { DraftProps } from './bot.ts'

const PLUGINS_MAX = 4

/** Selects the plug-ins that a bot runs. Renders nothing if the site has none. */
export function PluginFields({ draft, change }: DraftProps) {
  const t = useWords()
  const installed = useResource<PluginList>('plugins').value?.plugins ?? []
  // A plug-in that was removed stays in the list, so that it can be deselected.
  const [saved] = useState(draft.plugins)
  const names = [...new Set([...saved, ...installed.map(({ name }) => name)])]
  if (names.length === 0) return null
  return (
    <CheckboxGroup
      label={t('tab.plugins')}
      hint={t('bots.plugins_hint', { n: PLUGINS_MAX })}
      options={names.map(name => [name, name] as const)}
      chosen={draft.plugins}
      onChange={plugins => change({ plugins: plugins.slice(0, PLUGINS_MAX) })}
    />
  )
}
