import { timeFormats } from '../../ui/times.ts'
import { AsyncContent } from '../components/section.tsx'
import { Sheet } from '../components/sheet.tsx'
import { useResource } from '../site/use-site.ts'
import { type PluginStatus, pluginPath } from './plugin.ts'
import { usePluginWords } from './words.ts'

export function ErrorsSheet({ name, onClose }: { name: string; onClose: () => void }) {
  const t = usePluginWords()
  const path = pluginPath(name)
  const resource = useResource<PluginStatus>(path)
  return (
    <Sheet title={t('plugin.errors_title', { name })} isWide onClose={onClose}>
      <p class="hint">{t('plugin.errors_hint')}</p>
      <AsyncContent path={path} resource={resource}>
        {({ errors }) => (
          <ul class="rows">
            {errors.map(({ at_ms, hook, session, message }, index) => (
              <li key={index}>
                <div class="plugin-row">
                  <p>
                    <b>{t(`plugin.hook_${hook}`)}</b>
                    <span class="muted">{timeFormats(t.locale).ago(at_ms, t('now'))}</span>
                    <span class="muted">{session}</span>
                  </p>
                  <p lang="en">{message}</p>
                </div>
              </li>
            ))}
          </ul>
        )}
      </AsyncContent>
    </Sheet>
  )
}
