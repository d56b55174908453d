import { until } from './cluster.ts'

/** Removes the bot and the entries that a new cluster adds to its demo site. `base` ends with a slash. */
export async function removeDemoBot(base: string, token: string): Promise<void> {
  const call = async (method: string, path: string) => {
    const response = await fetch(`${base}v1/${path}`, { method, headers: { Authorization: `Bearer ${token}` } })
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${await response.text()}`)
    return response
  }
  await until('the demo bot exists', 10_000, async () => (await (await call('GET', 'bots')).json()).bots[0])
  await call('DELETE', 'bots/demo-shop')
  const { entries } = await (await call('GET', 'knowledge?limit=200')).json()
  for (const { name } of entries) await call('DELETE', `knowledge/${encodeURIComponent(name)}`)
}
