// The screens of an email ticket.
import type { DeskView } from '../../api/types.ts'
import type { Ticket } from '../desk/tickets.ts'
import type { Screen } from '../screen.ts'
import { type FakeSite, minutes, ticketRules } from '../testing/fake-site.ts'
import type { State } from './states.ts'

const person = (name: string, address: string) => ({ name, address })
type Person = ReturnType<typeof person>
const CARE = person('Customer care', 'care@example.com')
const DEE = person('Dee Park', 'dee@example.org')
const PAT = person('Pat Quill', 'pat@example.net')
const SAM = person('Sam Reed', 'orders@depot.example')

/** Adds a ticket, and returns a function that adds an email to it. */
function addTicket(site: FakeSite, session: string, customer: Person, subject: string, more: Partial<Ticket> = {}) {
  const link = { account: 'care', address: customer.address, queued: [], text_unit: 'chars' }
  const attributes = { visitor: {}, conversation: { subject, $priority: more.priority ?? 'normal' } }
  site.add(session, { name: customer.name, email: customer.address }, { channel: 'email', link, attributes })
  const marks = { priority: 'normal', spam: false, unread: false, waiting: false } as const
  site.tickets.push({
    session,
    conversation: 1,
    number: 1042 + site.tickets.length,
    subject,
    ...marks,
    ...more,
  } as Ticket)
  const emails: object[] = []
  const participants = [customer.address]
  const thread = { subject, to: customer.address, cc: [], participants, signature: 'Fern', quoting: true }
  site.fixed.set(`conversations/${session}/emails`, { emails, thread, next: null, customer_since: 0 })
  return (from: Person, text: string, ago: number, cc: Person[] = [], verification = 'passed') => {
    const isOurs = from === CARE
    const { seq } = isOurs ? site.agent(session, text, minutes(ago)) : site.visitor(session, text, minutes(ago))
    if (isOurs) site.append(session, { kind: 'hidden', delivery: { of: seq, state: 'sent' } })
    const reply = { to: [(isOurs ? customer : from).address], cc: cc.map(({ address }) => address), offered: [] }
    const addresses = { author: from.address, from, to: [isOurs ? customer : CARE], cc, bcc: [], reply_to: [] }
    emails.push({ of: seq, last: seq, subject, verification, reply, ...addresses })
    participants.push(...cc.map(({ address }) => address))
    if (seq === 1 && !more.side && session !== 'queued') site.assign(session, 'a1', minutes(ago))
  }
}

function tickets(site: FakeSite) {
  site.desk = { ...site.desk, rules: ticketRules() } as DeskView
  site.people = [...site.people, { agent: 'a2', name: 'Alder', role: 'agent', suspended: false }]
  const alder = {
    agent: 'a2',
    state: 'offline',
    reachable: true,
    open: 4,
    tickets: 4,
    offered: 0,
    capacity: 3,
    teams: [],
  } as const
  site.desk = { ...site.desk, seats: [...site.desk.seats, alder] }
  site.fixed.set('channel-names', { names: { care: CARE.name } })
  site.fixed.set('mailboxes', { mailboxes: [{ name: 'care', address: CARE.address, threads: true }] })
  site.add('chat', { name: 'Wren Fennimore' })
  site.visitor('chat', 'Do you ship to Norway?', minutes(1))
  site.assign('chat', 'a1', minutes(1))
  const invoice = addTicket(site, 'invoice', DEE, 'Invoice 4471 charges us for two tents', {
    priority: 'high',
    linked: ['depot'],
  })
  invoice(DEE, 'We ordered one Ridge 2, but the invoice lists two.', 3000)
  invoice(CARE, 'Sorry about that, Dee. I am checking with our depot.', 2900)
  invoice(PAT, "I do Dee's accounts. Does my partner discount still apply?", 70)
  invoice(DEE, 'Any news? Pat needs the corrected invoice by Thursday.\n\nThanks,\nDee Park, Purchasing', 20, [PAT])
  const depot = addTicket(site, 'depot', SAM, 'Fwd: Invoice 4471', { side: true, linked: ['invoice'] })
  depot(CARE, 'How many tents did you ship for this order?', 2800)
  depot(SAM, 'Confirmed: only one tent left the depot.', 100)
  const eve = person('Eve Lund', 'eve@example.net')
  addTicket(site, 'forged', eve, 'New bank details for our refund')(eve, 'We have changed banks.', 15, [], 'failed')
}

function queueTicket(site: FakeSite) {
  const cara = person('Cara Diaz', 'cara@example.org')
  addTicket(site, 'queued', cara, 'Broken zipper on the Ridge 2 tent')(cara, 'Could you replace it before Friday?', 50)
  site.people = [...site.people, { agent: 'a3', name: 'Rowan', role: 'agent', suspended: false, invited: true }]
  const seat = { agent: 'a3', state: 'offline', reachable: true, open: 0, offered: 0, capacity: 6, teams: [] } as const
  site.desk = { ...site.desk, seats: [seat, ...site.desk.seats] }
}

/** A request that a colleague has forwarded. */
function addForwarded(site: FakeSite) {
  const rowan = person('Rowan', 'rowan@example.com')
  const text = 'Can you take this?\n\nFrom: Finn Oak <finn@example.org>\nPlease change my delivery address.'
  addTicket(site, 'forwarded', rowan, 'Fwd: Delivery address')(rowan, text, 30)
  site.fixed.set('customers', { customers: [], next: null, partial: false })
}

function addDuplicate(site: FakeSite) {
  addTicket(site, 'duplicate', DEE, 'Corrected invoice, please', { customer: 'invoice' })(
    DEE,
    'Sending this again.',
    10,
  )
  const others = [{ session: 'duplicate', channel: 'email', state: 'open', at_ms: Date.now() - 600_000 }]
  const path = 'conversations/invoice/customer'
  site.fixed.set(path, { ...(site.fixed.get(path) as object), others })
}

function addWaiting(site: FakeSite) {
  const juniper = person('Juniper Marsh', 'juniper@example.org')
  addTicket(site, 'poles', juniper, 'Spare poles for the Ridge 2', { waiting: true })(juniper, 'Do you sell them?', 900)
  site.append('poles', { kind: 'snoozed', conversation: 1, until: Date.now() + minutes(1440) })
  Object.assign(site.sessions.get('poles')?.view.attributes.conversation ?? {}, { $status: 'waiting' })
}

function addCustomer(site: FakeSite, email = DEE.address) {
  const attributes = { Company: 'Larch Outdoor School' }
  const customer = { session: 'invoice', name: DEE.name, email, phone: '+1 202 555 0147', attributes }
  const others = [{ session: 'chat', channel: 'web', state: 'open', at_ms: Date.now() - 60_000 }]
  site.fixed.set('conversations/invoice/customer', { sender: 'unverified', scope: 'customer', customer, others })
}

function resolveTickets(site: FakeSite) {
  const resolve = (session: string, customer: Person, subject: string, ago: number, more: Partial<Ticket>) => {
    addTicket(site, session, customer, subject, { mailbox: 'care', ...more })(customer, 'Could you help me?', ago)
    site.append(session, { kind: 'closed', by: { kind: 'agent', id: more.resolved_by ?? 'a1' } }, minutes(ago))
  }
  resolve('label', person('Kit Moss', 'kit@example.org'), 'Return label for order 4980', 0, { resolved_by: 'a1' })
  resolve('again', DEE, 'Re: Invoice 4471', 0, { merge_target: 'invoice' })
  resolve('wash', person('Mia Holt', 'mia@example.org'), 'How do I wash a sleeping bag?', 1440, { resolved_by: 'a2' })
}

/** Adds more tickets than the list can show. The oldest has a forward that can still be undone. */
function addBacklog(site: FakeSite) {
  for (let at = 0; at < 14; at++) {
    const customer = person(`Customer ${at}`, `customer${at}@example.org`)
    const more = at === 0 ? { linked: ['carrier'] } : {}
    addTicket(site, `parcel${at}`, customer, `Parcel ${at}`, more)(customer, 'Where is my parcel?', 600 - at)
  }
  addTicket(site, 'carrier', SAM, 'Fwd: Parcel 0', { side: true, linked: ['parcel0'] })
  site.assign('carrier')
  site.agent('carrier', 'Has it left the depot?')
}

function breakMailbox(site: FakeSite) {
  const outage = { cause: 'password', since_ms: Date.now() - 420_000, at_ms: Date.now() }
  const outages = { receiving: outage, sending: outage, retries_since_ms: 0, retry_ms: 86_400_000 }
  site.fixed.set('mailboxes', { mailboxes: [{ name: 'care', address: CARE.address, threads: true, outages }] })
}

/** The parts of a ticket load on demand. */
async function waitFor(selector: string) {
  while (!document.querySelector(selector)) await new Promise(resolve => setTimeout(resolve, 20))
}

async function open(screen: Screen, session: string, selector: string) {
  screen.select(session)
  await waitFor(selector)
  await waitFor('.envelope')
}

export const ticketStates: Record<string, State> = {
  ticket: {
    site(site) {
      tickets(site)
      addCustomer(site)
      addWaiting(site)
    },
    async act(screen) {
      await open(screen, 'invoice', '.side-conversation .is-email')
      const draft =
        'Hi Dee, you are right: we shipped one tent. I have canceled the second charge, and Pat has the invoice.'
      screen.desk.drafts.setText('invoice', 'reply', draft)
    },
  },
  'ticket-other-address': {
    site(site) {
      tickets(site)
      addCustomer(site, 'dee.park@example.org')
    },
    act: screen => open(screen, 'invoice', '.side-conversation .is-email'),
  },
  'ticket-recipients': {
    site: tickets,
    async act(screen) {
      await open(screen, 'invoice', '.side-conversation .is-email')
      screen.desk.drafts.setEnvelope('invoice', { to: [PAT.address], cc: [SAM.address] })
      screen.write()
      document.querySelector<HTMLElement>('.envelope-summary')?.click()
    },
  },
  'ticket-third-party': {
    site: tickets,
    async act(screen) {
      await open(screen, 'invoice', '.side-conversation .is-email')
      screen.desk.drafts.setEnvelope('invoice', {
        to: [SAM.address],
        cc: [PAT.address, 'accounts@larch-school.example'],
      })
      screen.desk.drafts.setText('invoice', 'reply', 'Yes, your 10% still applies.')
    },
  },
  'ticket-owner': {
    site: tickets,
    async act(screen) {
      await open(screen, 'invoice', '.owner-menu')
      document.querySelector<HTMLElement>('.owner-menu > button')?.click()
    },
  },
  'ticket-unassigned': {
    site(site) {
      tickets(site)
      queueTicket(site)
    },
    async act(screen) {
      screen.openView('mailbox:care')
      await open(screen, 'queued', '.owner-menu')
      document.querySelector<HTMLElement>('.owner-menu > button')?.click()
    },
  },
  'ticket-resolved': {
    site(site) {
      tickets(site)
      resolveTickets(site)
    },
    async act(screen) {
      screen.openView('resolved')
      screen.select('label')
      await waitFor('.resolved-line')
    },
  },
  'ticket-merged': {
    site(site) {
      tickets(site)
      resolveTickets(site)
    },
    async act(screen) {
      screen.openView('filter:channel=email')
      await waitFor('#row-again .row-details [title*="#1042"]')
    },
  },
  'ticket-forward': {
    site: tickets,
    async act(screen) {
      await open(screen, 'invoice', '.side-conversation .is-email')
      const first = screen.desk.conversation('invoice').state.items.find(({ kind }) => kind === 'message')
      screen.desk.drafts.setEnvelope('invoice/forward', { to: [SAM.address] })
      screen.writeSide({ forwards: [first?.key ?? ''], subject: 'Invoice 4471' })
    },
  },
  'ticket-change-customer': {
    site(site) {
      tickets(site)
      addForwarded(site)
    },
    async act(screen) {
      await open(screen, 'forwarded', '.is-email')
      screen.open('changeCustomer')
    },
  },
  'ticket-merge': {
    site(site) {
      tickets(site)
      addCustomer(site)
      addDuplicate(site)
    },
    async act(screen) {
      await open(screen, 'invoice', '.side-conversation .is-email')
      screen.open('merge')
      await waitFor('dialog [type=radio]')
      document.querySelector<HTMLElement>('dialog [type=radio]')?.click()
    },
  },
  'ticket-backlog': {
    site(site) {
      tickets(site)
      addBacklog(site)
    },
    act: screen => open(screen, 'parcel0', '.side-conversation .is-email'),
  },
  'ticket-broken-mailbox': {
    site(site) {
      tickets(site)
      breakMailbox(site)
      site.agent('forged', 'Hi Eve, we will call you to confirm this.', minutes(2))
    },
    act: screen => open(screen, 'forged', '.is-waiting'),
  },
  'ticket-warnings': {
    site(site) {
      tickets(site)
      site.people = site.people.map(each => ({ ...each, role: 'admin' }))
      breakMailbox(site)
    },
    async act(screen, site) {
      await open(screen, 'forged', '.is-forged')
      site.push({ inbox: { lines: [], replying: [{ session: 'forged', agent: 'a2' }] } })
    },
  },
  'ticket-mailbox': {
    site: tickets,
    async act(screen, site) {
      screen.openView('mailbox:care')
      await open(screen, 'forged', '.view-tabs')
      site.push({ inbox: { lines: [], replying: [{ session: 'forged', agent: 'a2' }] } })
    },
  },
}
