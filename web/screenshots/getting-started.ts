// The steps of docs/guides/getting-started.md.
import type { Page } from 'playwright-core'
import { PASSWORD } from '../e2e/cluster.ts'
import { TestProxy } from '../e2e/proxy.ts'
import { composer, type Studio, select, send } from './studio.ts'

/** Returns the owner's console. */
export async function answerFirstMessage(studio: Studio): Promise<Page> {
  const admin = await fillInSetup(studio)
  await studio.save('setup', admin.locator('form'))
  await studio.click(admin, 'create_site.submit')
  await studio.field(admin, 'appearance.name').fill('Pinemoss')
  await admin.getByRole('link', { name: studio.t('setup.next', { step: studio.t('setup.install') }) }).click()
  await studio.see(admin, 'install.not_detected')
  const snippet = await admin.locator('pre').innerText()
  await studio.save('install', admin)

  const [question, answer] = studio.shop.first
  const { shop, widget, field } = await openChat(studio, admin, 'demo/')
  await send(field, question, widget.getByRole('log'))
  await widget
    .getByRole('log')
    .getByText(/2 p\.m\.|14:00 前/)
    .waitFor()
  await studio.save('first-message', shop)
  await studio.click(widget, 'chat.handoff')

  const consolePage = await studio.open(studio.url('console/'), admin.context())
  await select(consolePage, question, '')
  await send(composer(consolePage), answer, widget)
  await studio.savePair('first-reply', shop, consolePage)
  await studio.click(consolePage.getByRole('main'), 'action.resolve')
  await studio.see(widget, 'rating.title')
  await shop.close()
  await install(studio, admin, snippet)
  await admin.close()
  return consolePage
}

export async function killNode(studio: Studio): Promise<void> {
  const admin = await fillInSetup(studio)
  await studio.click(admin, 'create_site.submit')
  await studio.see(admin, 'setup.site_hint')

  const [question, before, after, thanks] = studio.shop.failover
  const others = [1, 2].map(index => `127.0.0.1:${studio.node(index).port}`).join(',')
  const { shop, widget, field } = await openChat(studio, admin, `demo/?nodes=${others}`)
  await send(field, question, widget.getByRole('log'))
  await studio.click(widget, 'chat.handoff')
  const consolePage = await studio.open(studio.url(`console/?nodes=${others}`), admin.context())
  await select(consolePage, question, '')
  await send(composer(consolePage), before, widget)

  const cluster = await studio.open(`http://127.0.0.1:${studio.node(1).admin}/cluster/`)
  await studio.field(cluster, 'cluster_sign_in.secret').fill(await studio.secret('admin-password'))
  await studio.click(cluster, 'cluster_sign_in.submit')
  await studio.see(cluster, 'health.up', { n: 3 })
  await studio.see(cluster, 'health.ok')

  studio.cluster.kill(studio.node(0))
  await send(composer(consolePage), after, widget)
  await send(field, thanks, consolePage.getByRole('log'))
  await studio.see(cluster, 'health.down', { nodes: 'n1', n: 1 })
  await studio.savePair('failover', shop, consolePage)
  await studio.save('cluster', cluster)

  await studio.cluster.run(studio.node(0))
  await studio.see(cluster, 'health.ok')
}

async function install(studio: Studio, admin: Page, snippet: string): Promise<void> {
  const website = await TestProxy.start()
  try {
    website.pages['/'] = { body: `<!doctype html><title>Pinemoss</title><body>${snippet}</body>` }
    const page = await studio.open(website.origin)
    await studio.field(page, 'bubble.open').waitFor()
    await admin
      .getByRole('status')
      .filter({ hasText: studio.t('install.detected') })
      .getByText(website.origin)
      .waitFor()
    await page.context().close()
  } finally {
    website.stop()
  }
}

async function fillInSetup(studio: Studio): Promise<Page> {
  const page = await studio.open(await studio.secret('setup-link'))
  await studio.field(page, 'profile.display_name').fill(studio.shop.owner.name)
  await studio.field(page, 'sign_in.name').fill(studio.shop.owner.username)
  await studio.field(page, 'sign_in.password').fill(PASSWORD)
  return page
}

async function openChat(studio: Studio, admin: Page, path: string) {
  const shop = await studio.open(studio.url(path), admin.context())
  await studio.click(shop, 'bubble.open')
  const widget = shop.frameLocator('iframe')
  await studio.click(widget, 'home.start')
  return { shop, widget, field: studio.field(widget, 'chat.placeholder') }
}
