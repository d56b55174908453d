// Helpers that read and operate the cluster page.
import type { Locator, Page } from 'playwright-core'

export type Leaders = Record<string, string>

/** Returns the leader that the page shows for each shard. */
export function shownLeaders(page: Page): Promise<Leaders> {
  return page.evaluate(() => {
    const nodes = [...document.querySelectorAll('.shards thead th')].map(cell => cell.textContent ?? '')
    const rows = [...document.querySelectorAll('.shards tbody tr')].map(row => {
      const cells = [...row.children]
      const leads = cells.findIndex(cell => cell.querySelector('.leader'))
      const shard = /g\d+/.exec(cells[0]?.textContent ?? '')?.[0] ?? ''
      return [shard, leads > 0 ? (nodes[leads] ?? '') : ''] as const
    })
    return Object.fromEntries(rows)
  })
}

/** Signs in to a node's cluster page, and waits until it shows three nodes. */
export async function openCluster(page: Page, address: string, credential: string): Promise<void> {
  await page.goto(address)
  await page.getByLabel('Admin password or API token').fill(credential)
  await page.getByRole('button', { name: 'Sign in' }).click()
  await page.getByRole('columnheader', { name: 'n3', exact: true }).waitFor()
}

export const nodeCard = (page: Page, name: string): Locator =>
  page.locator('.nodes > li').filter({ has: page.getByRole('heading', { name, exact: true }) })
