// A small IMAP server on loopback with one inbox. It accepts any login. An email's UID is its position, from 1.
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { createInterface } from 'node:readline'

export class ImapServer {
  #emails: { date: string; data: string }[] = []
  /** The clients in `IDLE`, with the tag of that command. */
  #idle = new Map<Socket, string>()
  #server = createServer(socket => {
    let known = 0
    socket.on('error', () => {}).on('close', () => this.#idle.delete(socket))
    socket.setNoDelay().write('* OK\r\n')
    createInterface({ input: socket, crlfDelay: Infinity })
      .on('error', () => {})
      .on('line', line => {
        const [, tag = '', command = ''] = /^(\S+) ?(.*)/.exec(line) ?? []
        if (line === 'DONE') {
          socket.write(`${this.#idle.get(socket)} OK\r\n`)
          this.#idle.delete(socket)
        } else if (command === 'IDLE') {
          this.#idle.set(socket, tag)
          socket.write(`+ idling\r\n${known < this.#emails.length ? this.#exists() : ''}`)
        } else if (command === 'STARTTLS') socket.write(`${tag} NO\r\n`)
        else socket.write(`${this.#respond(command)}${tag} OK\r\n`)
        if (command === 'EXAMINE INBOX') known = this.#emails.length
      })
  })

  /** Returns the value for a mailbox's `imap_server`. */
  async start(): Promise<string> {
    await new Promise<void>(resolve => this.#server.listen(0, '127.0.0.1', resolve))
    return `127.0.0.1:${(this.#server.address() as AddressInfo).port}`
  }

  stop(): void {
    this.#server.close()
  }

  /** Adds an email that arrives now. It must be ASCII. */
  receive(data: string): void {
    const [, day, month, year, time] = new Date().toUTCString().split(' ')
    this.#emails.push({ date: `${day}-${month}-${year} ${time} +0000`, data })
    for (const socket of this.#idle.keys()) socket.write(this.#exists())
  }

  #exists(): string {
    return `* ${this.#emails.length} EXISTS\r\n`
  }

  #respond(command: string): string {
    if (command === 'CAPABILITY') return '* CAPABILITY IMAP4rev1 IDLE\r\n'
    if (command === 'EXAMINE INBOX') return `${this.#exists()}* OK [UIDVALIDITY 7] ok\r\n`
    const [, first, last = first, items = ''] = /FETCH (\d+)(?::(\S+))? (.*)/.exec(command) ?? []
    if (!first) return ''
    const emails = this.#emails.slice(Number(first) - 1, last === '*' ? undefined : Number(last))
    const lines = emails.map(({ date, data }, at) => {
      const uid = Number(first) + at
      const item = items.includes('BODY')
        ? `BODY[] {${data.length}}\r\n${data}`
        : `RFC822.SIZE ${data.length} INTERNALDATE "${date}"`
      return `* ${uid} FETCH (UID ${uid} ${item})\r\n`
    })
    return lines.join('')
  }
}
