// Sample code that signs a visitor's identity on the site's own server. It needs no libraries.

export const SERVERS = ['node', 'python', 'php'] as const
export type Server = (typeof SERVERS)[number]

/** `site` is the name of the site, and `key` is the name of the identity key. */
export function serverCode(server: Server, site: string, key: string): string {
  const [aud, kid] = [site, key].map(text => JSON.stringify(text))
  if (server === 'node')
    return `import { createHmac, randomUUID } from 'node:crypto'

const key = Buffer.from(process.env.EVERDESK_IDENTITY_KEY, 'base64url')
const part = value => Buffer.from(JSON.stringify(value)).toString('base64url')

export function everdeskToken(user) {
  const exp = Math.floor(Date.now() / 1000) + 3600
  const claims = { sub: user.id, aud: ${aud}, exp, jti: randomUUID(), name: user.name,
                   email: user.email, email_verified: user.emailVerified }
  const text = part({ alg: 'HS256', typ: 'JWT', kid: ${kid} }) + '.' + part(claims)
  return text + '.' + createHmac('sha256', key).update(text).digest('base64url')
}`
  if (server === 'python')
    return `import base64, hashlib, hmac, json, os, time, uuid

secret = os.environ["EVERDESK_IDENTITY_KEY"]
key = base64.urlsafe_b64decode(secret + "=" * (-len(secret) % 4))

def part(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()

def everdesk_token(user):
    head = {"alg": "HS256", "typ": "JWT", "kid": ${kid}}
    claims = {"sub": str(user.id), "aud": ${aud}, "exp": int(time.time()) + 3600,
              "jti": str(uuid.uuid4()), "name": user.name, "email": user.email,
              "email_verified": user.email_verified}
    text = ".".join(part(json.dumps(each).encode()) for each in (head, claims))
    return text + "." + part(hmac.new(key, text.encode(), hashlib.sha256).digest())`
  return `<?php
function everdesk_part(string $data): string {
    return rtrim(strtr(base64_encode($data), '+/', '-_'), '=');
}

function everdesk_token($user): string {
    $key = base64_decode(strtr(getenv('EVERDESK_IDENTITY_KEY'), '-_', '+/'));
    $head = ['alg' => 'HS256', 'typ' => 'JWT', 'kid' => ${kid}];
    $claims = ['sub' => (string) $user->id, 'aud' => ${aud}, 'exp' => time() + 3600,
               'jti' => bin2hex(random_bytes(16)), 'name' => $user->name, 'email' => $user->email,
               'email_verified' => (bool) $user->email_verified];
    $text = everdesk_part(json_encode($head)) . '.' . everdesk_part(json_encode($claims));
    return $text . '.' . everdesk_part(hash_hmac('sha256', $text, $key, true));
}`
}

export const WEBSITE_CODE = `$everdesk.push(["identify", { token: "TOKEN_FROM_YOUR_SERVER" }])`
