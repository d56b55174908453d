// The steps of docs/guides/team-lead.md.
import type { Page } from 'playwright-core'
import { PASSWORD } from '../e2e/cluster.ts'
import { composer, type Studio, select } from './studio.ts'

/** Returns the console of the invited agent. */
export async function setUpTeam(studio: Studio, owner: Page): Promise<Page> {
  const admin = await studio.open(studio.url('admin/'), owner.context())
  await createTeams(studio, admin)
  const agent = await invite(studio, admin)
  await setCapacity(studio, admin)
  await addRule(studio, admin)
  await addReplies(studio, admin)
  await publishAppearance(studio, admin)
  await admin.close()
  return agent
}

async function createTeams(studio: Studio, admin: Page): Promise<void> {
  const dialog = admin.getByRole('dialog')
  await studio.click(admin, 'nav.people', 'link')
  await studio.click(admin, 'tab.teams', 'link')
  const { support, wholesale } = studio.shop.teams
  for (const team of [support, wholesale]) {
    await studio.click(admin, 'team.one')
    await studio.field(dialog, 'say.name').fill(team)
    if (team === wholesale) await dialog.getByLabel(studio.shop.owner.username).check()
    await dialog.getByLabel(studio.t('team.shares')).setChecked(team === support)
    await submit(studio, admin)
  }
}

async function invite(studio: Studio, admin: Page): Promise<Page> {
  const dialog = admin.getByRole('dialog')
  await studio.click(admin, 'tab.people', 'link')
  await studio.click(admin, 'who.invite')
  await studio.field(dialog, 'who.login').fill(studio.shop.agent.username)
  await studio.field(dialog, 'you.name').fill(studio.shop.agent.name)
  await dialog.getByLabel(studio.shop.teams.support).check()
  await studio.save('invite', dialog)
  await studio.click(dialog, 'who.make_link')
  const agent = await studio.open(await dialog.locator('pre').innerText())
  await studio.click(dialog, 'do.done')
  await studio.field(agent, 'in.password').fill(PASSWORD)
  await studio.click(agent, 'new.go')
  await studio.see(agent, 'empty.mine')
  return agent
}

async function setCapacity(studio: Studio, admin: Page): Promise<void> {
  await studio.field(admin, 'do.edit_one', { name: studio.shop.owner.username }).click()
  await studio.field(admin.getByRole('dialog'), 'who.capacity').fill('4')
  await submit(studio, admin)
}

async function addRule(studio: Studio, admin: Page): Promise<void> {
  const dialog = admin.getByRole('dialog')
  await studio.click(admin, 'nav.routing', 'link')
  await studio.click(admin, 'route.one')
  await studio.field(dialog, 'route.fact').selectOption('email')
  await studio.field(dialog, 'route.test').selectOption('contains')
  await studio.field(dialog, 'route.value').fill('@club.example')
  await studio.field(dialog, 'route.team').selectOption(studio.shop.teams.wholesale)
  await submit(studio, admin)
  await admin.locator('.dry-run').getByRole('textbox').fill('kim@club.example')
  await studio.click(admin, 'try.go')
  await studio.see(admin, 'try.rule', { n: 1 })
  await studio.save('routing', admin)
}

async function addReplies(studio: Studio, admin: Page): Promise<void> {
  const dialog = admin.getByRole('dialog')
  await studio.click(admin, 'nav.replies', 'link')
  await studio.click(admin, 'tab.canned', 'link')
  for (const [shortcut, text] of studio.shop.canned) {
    await studio.click(admin, 'canned.one')
    await studio.field(dialog, 'canned.shortcut').fill(shortcut)
    await studio.field(dialog, 'canned.text').fill(text)
    await submit(studio, admin)
  }
  await studio.click(admin, 'tab.macros', 'link')
  await studio.click(admin, 'macro.one')
  await studio.field(dialog, 'say.name').fill(studio.shop.macro.name)
  await dialog.getByRole('textbox', { name: studio.t('macro.say') }).fill(studio.shop.macro.reply)
  await studio.click(dialog, 'macro.add')
  await studio.field(dialog, 'macro.what').last().selectOption('close')
  await submit(studio, admin)
}

async function publishAppearance(studio: Studio, admin: Page): Promise<void> {
  await studio.click(admin, 'nav.appearance', 'link')
  await studio.field(admin, 'look.name').fill('Pinemoss')
  await studio.field(admin, 'look.greeting').fill(studio.shop.greeting)
  for (const [index, topic] of studio.shop.topics.entries()) {
    await studio.click(admin, 'look.add_topic')
    await studio.field(admin, 'look.topic', { n: index + 1 }).fill(topic)
  }
  await admin.getByLabel(studio.t('look.ask_name')).check()
  await admin.getByLabel(studio.shop.teams.support).check()
  await studio.click(admin, 'look.publish')
  await studio.see(admin, 'do.saved')
  await studio.field(admin, 'look.name').focus()
  await admin.getByRole('main').evaluate(main => main.scrollTo(0, 0))
  await studio.save('appearance', admin)
}

export async function supervise(studio: Studio, owner: Page): Promise<void> {
  const main = owner.getByRole('main')
  await studio.click(owner, 'con.all')
  await select(owner, studio.shop.customers[0][0])
  await studio.click(main.locator('.compose'), 'write.note')
  await composer(owner).fill(studio.shop.advice)
  await studio.click(main, 'write.add')
  await studio.save('take-over', owner)
  await studio.click(main, 'do.take_over')
  await studio.see(main, 'did.passed_you', { before: studio.shop.agent.name })

  await studio.click(owner, 'seat.online')
  await studio.click(owner, 'do.admin', 'menuitem')
  await studio.click(owner, 'nav.reports', 'link')
  await studio.see(owner, 'rep.per_day', { name: studio.t('rep.opened') })
  await studio.save('reports', owner)
  await studio.click(owner, 'rep.csv')
  await Promise.all([owner.waitForEvent('download'), studio.click(owner, 'rep.by_day', 'menuitem')])
}

export async function setBusinessHours(studio: Studio, admin: Page): Promise<void> {
  await studio.click(admin, 'nav.routing', 'link')
  await studio.click(admin, 'hours.set')
  await studio.field(admin, 'hours.zone').fill(studio.shop.timeZone)
  await studio.click(admin, 'hours.add_date')
  await studio.field(admin, 'hours.date').fill(`${new Date().getFullYear() + 1}-01-01`)
  await submit(studio, admin)
}

async function submit(studio: Studio, admin: Page): Promise<void> {
  await studio.click(admin.getByRole('dialog'), 'do.save')
  await admin.getByRole('dialog').waitFor({ state: 'detached' })
}
