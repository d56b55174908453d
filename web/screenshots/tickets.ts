// The README's image: a visitor's chat beside an email ticket with a side conversation.
import type { Page } from 'playwright-core'
import { SiteApi } from '../api/site-api.ts'
import { until } from '../e2e/cluster.ts'
import { removeDemoBot } from '../e2e/demo-bot.ts'
import type { SmtpServer } from '../e2e/smtp.ts'
import type { Email } from './shop.ts'
import { composer, type Studio, select, send } from './studio.ts'

const MAILBOX = 'help@pinemoss.example'
/** An email is sent only after the time in which its agent can undo it. */
const DELIVERY_MS = 60_000

export async function workOnTicket(studio: Studio, smtp: SmtpServer): Promise<void> {
  const { agent: person, ticket } = studio.shop
  const token = await studio.cluster.agent(person.username, 'owner')
  await removeDemoBot(studio.url(''), token)
  const api = new SiteApi([studio.url('')], token, () => {})
  await api.write('PUT', 'me/profile', { name: person.name })
  await api.write('PUT', 'appearance', { name: 'Pinemoss', fields: [{ name: 'name', required: true }] })
  const key = await connectMailbox(api)
  const agent = await studio.open(studio.url('console/'))
  await studio.signIn(agent, person.username)
  await studio.see(agent, 'empty.mine')
  for (const email of [ticket.question, ...ticket.others]) await receive(studio, key, email)
  const shop = await chat(studio, agent)

  await select(agent, ticket.question.text, ticket.question.name)
  const main = agent.getByRole('main')
  await studio.click(main.locator('.is-email'), 'email_card.forward')
  await studio.field(main.locator('.side-composer'), 'email_card.to').fill(ticket.depot.address)
  await main.locator('.side-composer textarea').fill(ticket.forward)
  await agent.keyboard.press('Control+Enter')
  const forward = await until('the forward is sent', DELIVERY_MS, () =>
    smtp.emails.find(({ to }) => to === ticket.depot.address),
  )
  await receive(studio, key, ticket.depot, /^Message-ID: (.+)$/im.exec(forward.data)?.[1])
  await main.getByText(ticket.depot.text).first().waitFor()
  await composer(agent).last().fill(ticket.reply)
  await studio.savePair('overview', shop, agent)
}

/** Returns an API key that can deliver emails. */
async function connectMailbox(api: SiteApi): Promise<string> {
  await api.write('PUT', 'channel-accounts/help', {
    platform: 'email',
    fields: { address: MAILBOX },
  })
  const { key } = await api.write<{ key: string }>('POST', 'keys', { name: 'mail', scopes: ['mail:receive'] })
  return key
}

async function receive(studio: Studio, key: string, email: Email, parent?: string): Promise<void> {
  const headers = [
    `From: ${email.name} <${email.address}>`,
    `To: ${MAILBOX}`,
    `Subject: ${email.subject}`,
    `Message-ID: <1.${email.address}>`,
    'Content-Type: text/plain; charset=utf-8',
    ...(parent ? [`In-Reply-To: ${parent}`] : []),
  ]
  const response = await fetch(studio.url('v1/mail/inbound/mime'), {
    method: 'POST',
    headers: { Authorization: `Bearer ${key}`, 'Content-Type': 'message/rfc822' },
    body: [...headers, '', email.text].join('\r\n'),
  })
  if (!response.ok) throw new Error(`the email was rejected: ${await response.text()}`)
}

/** Returns the shop's page, with the widget open. */
async function chat(studio: Studio, agent: Page): Promise<Page> {
  const { shop, widget } = await studio.askInWidget(studio.shop.visitor, studio.shop.chat[0])
  await select(agent, studio.shop.visitor)
  await send(composer(agent), studio.shop.chat[1], widget)
  await send(studio.field(widget, 'chat.placeholder'), studio.shop.chat[2], agent.getByRole('log'))
  return shop
}
