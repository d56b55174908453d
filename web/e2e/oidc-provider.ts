// A real OpenID Connect provider on loopback. Its sign-in page accepts any NAME, whose email is NAME@example.com.
import { generateKeyPairSync } from 'node:crypto'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import Provider from 'oidc-provider'

export const CLIENT = { client_id: 'everdesk', client_secret: 'a secret: with+symbols' }
const TTL_S = 600
/** The package's own page would load a font from the internet. */
const PAGE = `<!doctype html><title>Provider</title>
  <form><input name="user" aria-label="Provider account"><button>Allow</button><button name="deny">Deny</button></form>`

export async function startProvider(redirectUri: string): Promise<{ issuer: string; stop: () => void }> {
  const server = createServer()
  await new Promise<void>(done => server.listen(0, '127.0.0.1', done))
  const issuer = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const provider = new Provider(issuer, {
    clients: [{ ...CLIENT, redirect_uris: [redirectUri] }],
    jwks: { keys: [generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export({ format: 'jwk' })] },
    claims: { email: ['email', 'email_verified'] },
    pkce: { required: () => true },
    features: { devInteractions: { enabled: false } },
    ttl: { AccessToken: TTL_S, Grant: TTL_S, IdToken: TTL_S, Interaction: TTL_S, Session: TTL_S },
    findAccount: (_, sub) => ({
      accountId: sub,
      claims: () => ({ sub, email: `${sub}@example.com`, email_verified: true }),
    }),
  })
  const serve = provider.callback()
  server.on('request', (request, response) =>
    request.url?.startsWith('/interaction/') ? interact(provider, request, response) : serve(request, response),
  )
  return { issuer, stop: () => server.close().closeAllConnections() }
}

async function interact(provider: Provider, request: IncomingMessage, response: ServerResponse) {
  const query = new URL(request.url ?? '', provider.issuer).searchParams
  const accountId = query.get('user')
  if (accountId === null) return void response.writeHead(200, { 'Content-Type': 'text/html' }).end(PAGE)
  if (query.has('deny')) return provider.interactionFinished(request, response, { error: 'access_denied' })
  const grant = new provider.Grant({ accountId, clientId: CLIENT.client_id })
  grant.addOIDCScope('openid email')
  const result = { login: { accountId }, consent: { grantId: await grant.save() } }
  return provider.interactionFinished(request, response, result)
}
