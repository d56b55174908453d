// A small SMTP server on loopback that keeps the emails it receives.
import { type AddressInfo, createServer } from 'node:net'
import { createInterface } from 'node:readline'

export class SmtpServer {
  /** The envelope's recipient, and the message with its headers. */
  readonly emails: { to: string; data: string }[] = []
  #server = createServer(socket => {
    let to = ''
    let data: string[] | null = null
    socket.on('error', () => {})
    socket.write('220 ready\r\n')
    createInterface({ input: socket, crlfDelay: Infinity })
      .on('error', () => {})
      .on('line', line => {
        if (data && line !== '.') return void data.push(line)
        if (data) this.emails.push({ to, data: data.join('\n') })
        to = /^RCPT TO:<(.*)>/.exec(line)?.[1] ?? to
        data = line === 'DATA' ? [] : null
        if (line === 'QUIT') socket.end('221 bye\r\n')
        else socket.write(data ? '354 go ahead\r\n' : '250 ok\r\n')
      })
  })

  /** Returns the flags that make a node use this server. */
  async start(): Promise<string[]> {
    await new Promise<void>(resolve => this.#server.listen(0, '127.0.0.1', resolve))
    const { port } = this.#server.address() as AddressInfo
    return ['--smtp-url', `smtp-plain://127.0.0.1:${port}`, '--mail-from', 'chat@shop.example']
  }

  stop(): void {
    this.#server.close()
  }
}

/** The text of an email's parts, which are base64 or quoted-printable. Only ASCII is decoded correctly. */
export function textOf(data: string): string {
  const base64 = Array.from(data.matchAll(/base64\n(?:.+\n)*\n([\w+/=\n]+)/g), ([, body = '']) => atob(body))
  const printable = data
    .replaceAll('=\n', '')
    .replace(/=([\dA-F]{2})/g, (_, hex) => String.fromCharCode(parseInt(hex, 16)))
  return [printable, ...base64].join('\n')
}
