// Everything outside Everdesk in the mail story: the provider, the customers' mail programs and their inboxes.
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { until } from '../cluster.ts'

const MAIL_PROGRAM = resolve(import.meta.dirname, '../../../scripts/mail-story.py')
export const SUPPORT = 'support@shop.example'
/** A reply waits 30 s, and a failover or a retry can add to that. */
export const SLOW = { timeout: 90_000 }

/** An email as Python's `email` package reads it. */
export type Email = Record<'from' | 'to' | 'cc' | 'defects', string[]> &
  Record<'subject' | 'message-id' | 'in-reply-to' | 'references' | 'plain' | 'html', string>

/** An email to write. Its `Message-ID` is `<id@example.org>`, and it goes to the shop unless it has a `To`. */
export interface Draft {
  id: string
  headers: Record<string, string>
  text: string
}

/** An email from the shop. `texts` are all of the story's texts that it contains, including quoted ones. */
export interface Expected {
  to: string[]
  cc?: string[]
  subject: string
  texts: string[]
}

export class MailWorld {
  #texts = new Set<string>()
  #expected: Expected[] = []

  /** Remembers a text, so that `inboxes` reports every email that contains it. */
  track(text: string): string {
    this.#texts.add(withoutMarkup(text))
    return text
  }

  send(...drafts: Draft[]): void {
    this.#write(['send'], drafts)
  }

  /** Stores an email in a folder of the shop's mailbox. */
  append(folder: 'Sent' | 'Junk', draft: Draft): void {
    this.#write(['append', folder], [draft])
  }

  #write(args: string[], drafts: Draft[]) {
    const emails = drafts.map(({ id, headers, text }) => ({
      headers: { To: SUPPORT, 'Message-ID': `<${id}@example.org>`, ...headers },
      text: this.track(text),
    }))
    execFileSync(MAIL_PROGRAM, args, { input: JSON.stringify(emails) })
  }

  /** Changes the mailbox's password and, like a provider, ends its connections. */
  changePassword(password: string): void {
    const home = process.env.EVERDESK_TEST_DOVECOT
    writeFileSync(`${home}/passwd`, `${SUPPORT}:{PLAIN}${password}\n`)
    execFileSync('doveadm', ['-c', `${home}/dovecot.conf`, 'kick', SUPPORT])
  }

  /** Waits until an address has an email from the shop that contains `text`. */
  received(address: string, text: string): Promise<Email> {
    return until(`${address} has "${text}"`, SLOW.timeout, async () => {
      // Each read starts Python, which must not take the nodes' CPU.
      await new Promise(done => setTimeout(done, 1000))
      return read()[address]?.find(({ from, plain }) => from.includes(SUPPORT) && withoutMarkup(plain).includes(text))
    })
  }

  /** Waits for an email that Everdesk writes itself, and expects it. `texts` are the story's texts in it. */
  async notice(address: string, text: string, subject: RegExp, texts: string[] = []): Promise<Email> {
    const email = await this.received(address, text)
    if (!subject.test(email.subject)) throw new Error(`${address} got "${email.subject}" instead of ${subject}`)
    this.expect({ to: [address], subject: email.subject, texts })
    return email
  }

  /** Adds an email to `expectedInboxes`. */
  expect(email: Expected): void {
    this.#expected.push(email)
  }

  expectedInboxes(): Record<string, Summary[]> {
    const inboxes: Record<string, Summary[]> = {}
    for (const { to, cc = [], subject, texts } of this.#expected) {
      const summary = { to, cc, subject, texts: [...texts].sort(), defects: [] }
      for (const address of [...to, ...cc]) inboxes[address] = sorted([...(inboxes[address] ?? []), summary])
    }
    return inboxes
  }

  /** Every inbox that is not empty, without the copies that people sent to each other. */
  inboxes(): Record<string, Summary[]> {
    const summarize = ({ to, cc, subject, plain, html, defects }: Email) => {
      const content = withoutMarkup(`${plain}\n${html}`)
      return { to, cc, subject, texts: [...this.#texts].filter(text => content.includes(text)).sort(), defects }
    }
    const isFromCustomer = ({ from }: Email) => from.length === 1 && from[0]?.endsWith('@example.org')
    const inboxes = Object.entries(read()).map(
      ([address, emails]) => [address, sorted(emails.filter(email => !isFromCustomer(email)).map(summarize))] as const,
    )
    return Object.fromEntries(inboxes.filter(([, emails]) => emails.length > 0))
  }
}

/** The headers with which a mail program answers an email. */
export const answering = (email: Email) => ({
  Subject: `Re: ${email.subject.replace(/^Re: /, '')}`,
  'In-Reply-To': email['message-id'],
  References: `${email.references} ${email['message-id']}`.trim(),
})

type Summary = Required<Expected> & Pick<Email, 'defects'>

const read = (): Record<string, Email[]> => JSON.parse(execFileSync(MAIL_PROGRAM, ['read']).toString())
const withoutMarkup = (text: string) => text.replace(/\*\*|<\/?(strong|b)>/g, '')
/** Emails of different conversations can arrive in any order. */
const sorted = (emails: Summary[]) => emails.sort((a, b) => JSON.stringify(a).localeCompare(JSON.stringify(b)))
