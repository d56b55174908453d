// The steps of docs/guides/team-lead.md.
import type { Page } from 'playwright-core'
import { openAdminPage } from '../e2e/browser.ts'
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
  await openAdminPage(admin, studio.t('tab.teams'))
  const { support, wholesale } = studio.shop.teams
  for (const team of [support, wholesale]) {
    await studio.click(admin, 'team.new')
    await studio.field(dialog, 'common.name').fill(team)
    if (team === wholesale) await dialog.getByLabel(studio.shop.owner.name).check()
    await dialog.getByLabel(studio.t('team.receives_unrouted')).setChecked(team === support)
    await submit(studio, admin)
  }
}

async function invite(studio: Studio, admin: Page): Promise<Page> {
  const dialog = admin.getByRole('dialog')
  await openAdminPage(admin, studio.t('tab.people'))
  await studio.click(admin, 'teammate.invite')
  await studio.field(dialog, 'teammate.username').fill(studio.shop.agent.username)
  await studio.field(dialog, 'profile.display_name').fill(studio.shop.agent.name)
  await dialog.getByLabel(studio.shop.teams.support).check()
  await studio.save('invite', dialog)
  await studio.click(dialog, 'teammate.create_invite_link')
  const agent = await studio.open(await dialog.locator('pre').innerText())
  await studio.click(dialog, 'action.done')
  await studio.field(agent, 'sign_in.password').fill(PASSWORD)
  await studio.click(agent, 'set_password.submit')
  await studio.see(agent, 'empty.mine')
  return agent
}

async function setCapacity(studio: Studio, admin: Page): Promise<void> {
  await studio.field(admin, 'action.edit_named', { name: studio.shop.owner.name }).click()
  await studio.field(admin.getByRole('dialog'), 'teammate.capacity').fill('4')
  await submit(studio, admin)
}

async function addRule(studio: Studio, admin: Page): Promise<void> {
  const dialog = admin.getByRole('dialog')
  await openAdminPage(admin, studio.t('nav.rules'), studio.t('tab.routing'))
  await studio.click(admin, 'routing.new_rule')
  await studio.field(dialog, 'condition.field').selectOption('email')
  await studio.field(dialog, 'condition.operator').selectOption('contains')
  await studio.field(dialog, 'condition.value').fill('@club.example')
  await studio.field(dialog, 'routing.team').selectOption(studio.shop.teams.wholesale)
  await submit(studio, admin)
  await admin.locator('.dry-run').getByRole('textbox').fill('kim@club.example')
  await studio.click(admin, 'routing_test.submit')
  await studio.see(admin, 'routing_test.rule_matches', { n: 1 })
  await studio.save('routing', admin)
}

async function addReplies(studio: Studio, admin: Page): Promise<void> {
  const dialog = admin.getByRole('dialog')
  await openAdminPage(admin, studio.t('nav.replies'))
  for (const [shortcut, text] of studio.shop.canned) {
    await studio.click(admin, 'canned.new')
    await studio.field(dialog, 'canned.shortcut').fill(shortcut)
    await studio.field(dialog, 'canned.text').fill(text)
    await submit(studio, admin)
  }
  await openAdminPage(admin, studio.t('nav.replies'), studio.t('tab.macros'))
  await studio.click(admin, 'macro.new')
  await studio.field(dialog, 'common.name').fill(studio.shop.macro.name)
  await dialog.getByRole('textbox', { name: studio.t('macro.say') }).fill(studio.shop.macro.reply)
  await studio.click(dialog, 'macro.add_step')
  await studio.field(dialog, 'macro.step').last().selectOption('close')
  await submit(studio, admin)
}

async function publishAppearance(studio: Studio, admin: Page): Promise<void> {
  await openAdminPage(admin, studio.t('nav.widget'))
  await studio.field(admin, 'appearance.name').fill('Pinemoss')
  await studio.field(admin, 'appearance.greeting').fill(studio.shop.greeting)
  for (const [index, topic] of studio.shop.topics.entries()) {
    await studio.click(admin, 'appearance.add_topic')
    await studio.field(admin, 'appearance.topic', { n: index + 1 }).fill(topic)
  }
  await admin.getByLabel(studio.t('appearance.ask_name')).check()
  await admin.getByLabel(studio.shop.teams.support).check()
  await studio.click(admin, 'appearance.publish')
  await studio.see(admin, 'action.saved')
  await studio.field(admin, 'appearance.name').focus()
  await admin.getByRole('main').evaluate(main => main.scrollTo(0, 0))
  await studio.save('appearance', admin)
}

export async function supervise(studio: Studio, owner: Page): Promise<void> {
  const main = owner.getByRole('main')
  await studio.click(owner, 'inbox.all')
  await select(owner, studio.shop.customers[0][0])
  await studio.click(main.locator('.composer'), 'composer.note')
  await composer(owner).fill(studio.shop.advice)
  await studio.click(main, 'composer.add_note')
  await studio.save('take-over', owner)
  await studio.click(main, 'action.take_over')
  await studio.see(main, 'activity.transferred_to_you', { before: studio.shop.agent.name })

  await studio.click(owner, 'inbox.reports', 'link')
  await studio.see(owner, 'reports.per_day', { name: studio.t('reports.opened') })
  await studio.save('reports', owner)
  await studio.click(owner, 'reports.export_csv')
  await Promise.all([owner.waitForEvent('download'), studio.click(owner, 'reports.by_day', 'menuitem')])
}

export async function setBusinessHours(studio: Studio, admin: Page): Promise<void> {
  await openAdminPage(admin, studio.t('nav.sla'), studio.t('hours.title'))
  await studio.click(admin, 'hours.set')
  await studio.field(admin, 'hours.time_zone').fill(studio.shop.timeZone)
  await studio.click(admin, 'hours.add_date')
  await studio.field(admin, 'hours.date').fill(`${new Date().getFullYear() + 1}-01-01`)
  await submit(studio, admin)
}

async function submit(studio: Studio, admin: Page): Promise<void> {
  await studio.click(admin.getByRole('dialog'), 'action.save')
  await admin.getByRole('dialog').waitFor({ state: 'detached' })
}
