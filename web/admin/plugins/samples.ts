// The sample plug-ins, with the settings that each one needs.
import { draftOf, type PluginDraft } from './plugin.ts'

export interface Sample {
  name: 'card-filter' | 'order-lookup' | 'feishu-approval'
  /** The module. It is downloaded only when the sample is saved. */
  url: URL
  settings: Partial<PluginDraft>
}

const blank = (...names: string[]) => names.map(name => ({ name, value: '', isRequired: true }))

export const SAMPLES: readonly Sample[] = [
  {
    name: 'card-filter',
    url: new URL('../../../extensions/plugins/samples/card-filter.wasm', import.meta.url),
    settings: { filter: true },
  },
  {
    name: 'order-lookup',
    url: new URL('../../../extensions/plugins/samples/order-lookup.wasm', import.meta.url),
    settings: { config: blank('url'), secrets: blank('api_key') },
  },
  {
    name: 'feishu-approval',
    url: new URL('../../../extensions/plugins/samples/feishu-approval.wasm', import.meta.url),
    settings: {
      events: ['label'],
      hosts: 'open.feishu.cn',
      config: blank('app_id', 'approval_code', 'field_id', 'open_id'),
      secrets: blank('app_secret'),
    },
  },
]

export const sampleDraft = ({ name, settings }: Sample): PluginDraft => ({ ...draftOf(null), name, ...settings })

/** Returns null if the download fails. */
export const downloadSample = ({ url }: Sample): Promise<Blob | null> =>
  fetch(url)
    .then(response => (response.ok ? response.blob() : null))
    .catch(() => null)
