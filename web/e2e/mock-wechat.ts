// WeChat on loopback: the API that a node calls, and one visitor who writes to the callback URL.
import { createHash } from 'node:crypto'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'

export class MockWechat {
  /** The texts that the visitor has received. */
  readonly received: string[] = []
  /** The error code for messages to the visitor. 0 accepts them. */
  errcode = 0
  /** The bodies of all requests. Other platforms can use this server to have their requests accepted. */
  readonly bodies: string[] = []
  /** What WhatsApp returns as the approved templates. */
  readonly templates: object[] = []
  /** The API's base URL. */
  url = ''
  #messageId = 1000
  #server = createServer(async (request, response) => {
    const body = await text(request)
    this.bodies.push(body)
    const isMessage = request.url?.startsWith('/cgi-bin/message/custom/send')
    if (isMessage && this.errcode === 0 && !body.includes('everdesk-connection-test'))
      this.received.push(JSON.parse(body).text.content)
    const result = isMessage ? { errcode: this.errcode, errmsg: 'mock' } : { access_token: 'access', expires_in: 7200 }
    const json = JSON.stringify(request.url?.includes('/message_templates') ? { data: this.templates } : result)
    response.writeHead(200, { 'Content-Type': 'application/json' }).end(json)
  })

  async start(): Promise<void> {
    await new Promise<void>(done => this.#server.listen(0, '127.0.0.1', done))
    this.url = `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`
  }

  async write(callback: { url: string; token: string }, content: string): Promise<void> {
    const [timestamp, nonce] = [String(Math.floor(Date.now() / 1000)), String(++this.#messageId)]
    const signature = createHash('sha1').update([callback.token, timestamp, nonce].sort().join('')).digest('hex')
    const response = await fetch(`${callback.url}?${new URLSearchParams({ signature, timestamp, nonce })}`, {
      method: 'POST',
      body: `<xml><ToUserName>gh_shop</ToUserName><FromUserName>openid1</FromUserName><CreateTime>${timestamp}</CreateTime><MsgType>text</MsgType><Content>${content}</Content><MsgId>${nonce}</MsgId></xml>`,
    })
    if (!response.ok) throw new Error(`the callback failed: ${response.status} ${await response.text()}`)
  }

  stop(): void {
    this.#server.closeAllConnections()
    this.#server.close()
  }
}
