// The steps of docs/guides/agent.md.
import type { Page } from 'playwright-core'
import { until } from '../e2e/cluster.ts'
import { composer, type Studio, select, send } from './studio.ts'

export async function workAsAgent(studio: Studio, owner: Page, agent: Page): Promise<void> {
  await setDisplayName(studio, agent, studio.shop.agent.name)
  // The console loads the names of teammates when it opens.
  for (const page of [owner, agent]) await page.reload()
  const [repair, address, stove, delivery] = studio.shop.customers
  await resolveWithMacro(studio, agent, delivery)
  for (const customer of [repair, address, stove]) await studio.customer(customer)
  await chat(studio, agent)

  const [shortcut, reply] = studio.shop.canned[2]
  await select(agent, repair[0])
  await composer(agent).pressSequentially('/')
  await agent.getByRole('option', { name: shortcut }).waitFor()
  await studio.save('canned-replies', agent)
  await composer(agent).pressSequentially(shortcut)
  await composer(agent).press('Enter')
  await until('the reply is inserted', 5000, async () => (await composer(agent).inputValue()).includes(reply))
  await composer(agent).press('Enter')

  await select(agent, address[0])
  await studio.click(agent, 'action.transfer')
  await studio.field(agent, 'transfer.note').fill(studio.shop.handover)
  await studio.save('transfer', agent.getByRole('dialog'))
  await agent.getByRole('dialog').getByRole('option', { name: studio.shop.owner.name }).click()
  await select(owner, address[0])
  await owner.getByRole('log').getByText(studio.shop.handover).waitFor()

  // The transfer opened the next conversation, which ignores actions for a moment unless the agent opens it.
  for (const [name] of [repair, stove]) await select(agent, name)
  await studio.click(agent.getByRole('main'), 'action.snooze')
  await studio.click(agent, 'snooze.tomorrow', 'option')
  await studio.click(agent, 'action.undo')
  await select(agent, stove[0])

  await agent.keyboard.press('Control+k')
  await agent.getByRole('dialog').getByRole('combobox').fill(studio.shop.search)
  await agent.getByRole('dialog').getByRole('option', { name: repair[1] }).waitFor()
  await studio.save('search', agent.getByRole('dialog'))
  await agent.keyboard.press('Escape')
}

async function setDisplayName(studio: Studio, consolePage: Page, name: string): Promise<void> {
  await studio.click(consolePage, 'seat.online')
  await studio.click(consolePage, 'profile.title', 'menuitem')
  await studio.field(consolePage, 'profile.display_name').fill(name)
  await studio.click(consolePage.getByRole('dialog'), 'visitor.save')
  await studio.see(consolePage, 'profile.saved')
  await consolePage.keyboard.press('Escape')
}

async function resolveWithMacro(studio: Studio, agent: Page, customer: readonly [string, string]): Promise<void> {
  const visitor = await studio.customer(customer)
  await select(agent, customer[0])
  await composer(agent).pressSequentially('\\')
  await agent.getByRole('option', { name: studio.shop.macro.name }).waitFor()
  await composer(agent).press('Enter')
  await until('the conversation is resolved', 5000, () => visitor.state.canRate)
  visitor.rate(5)
}

/** A conversation with a visitor in the widget: replies, a private note and a label. */
async function chat(studio: Studio, agent: Page): Promise<void> {
  const { visitor, chat, note, label, owner } = studio.shop
  const { shop, widget } = await studio.askInWidget(visitor, chat[0])

  const main = agent.getByRole('main')
  await select(agent, visitor)
  await send(composer(agent), chat[1], widget)
  await send(studio.field(widget, 'chat.placeholder'), chat[2], agent.getByRole('log'))
  await studio.click(main.locator('.composer'), 'composer.note')
  await composer(agent).pressSequentially('@')
  await agent.getByRole('option', { name: owner.name }).click()
  await agent.keyboard.type(note)
  await studio.click(main, 'composer.add_note')
  await main.getByRole('button', { name: studio.t('composer.reply'), exact: true }).click()
  await studio.click(main, 'action.more')
  await studio.click(agent, 'action.label', 'menuitem')
  await agent.getByRole('dialog').getByRole('combobox').fill(label)
  await agent.getByRole('option', { name: studio.t('label.new', { label }) }).click()
  await agent.keyboard.press('Escape')
  await studio.savePair('conversation', shop, agent)

  const chooser = agent.waitForEvent('filechooser')
  await studio.click(main, 'file.add')
  await (await chooser).setFiles({ name: 'sizes.txt', mimeType: 'text/plain', buffer: Buffer.from('210 x 130 cm') })
  await studio.field(main, 'file.remove', { name: 'sizes.txt' }).waitFor()
  await composer(agent).press('Enter')
  await widget.getByText('sizes.txt').first().waitFor()
}
