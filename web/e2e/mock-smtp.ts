// An SMTP server on a free local port that accepts every email.
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { createInterface } from 'node:readline'

export class MockSmtp {
  /** The raw emails, oldest first, with quoted-printable line breaks removed. */
  readonly messages: string[] = []
  #server = createServer(socket => this.#serve(socket))

  static async start(): Promise<MockSmtp> {
    const smtp = new MockSmtp()
    await new Promise<void>(done => smtp.#server.listen(0, '127.0.0.1', done))
    return smtp
  }

  /** The value for `--smtp-url`. */
  get url(): string {
    return `smtp-plain://127.0.0.1:${(this.#server.address() as AddressInfo).port}`
  }

  stop(): void {
    this.#server.close()
  }

  #serve(socket: Socket) {
    let data: string[] | null = null
    socket.write('220 ready\r\n')
    const lines = createInterface({ input: socket, crlfDelay: Number.POSITIVE_INFINITY })
    lines.on('error', () => socket.destroy())
    lines.on('line', line => {
      if (data && line !== '.') return void data.push(line)
      if (data) this.messages.push(data.join('\n').replaceAll('=\n', ''))
      data = line === 'DATA' ? [] : null
      socket.write(data ? '354 continue\r\n' : '250 ok\r\n')
    })
  }
}
