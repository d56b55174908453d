import{F as e,I as t,N as n,P as r,U as i,W as a,ct as o,ot as s,y as c}from"./admin-C8EM0E_i.js";import{t as l}from"./code-C0cZ_bQb.js";import{i as u,o as d,s as f}from"./form-B4GFKiuE.js";import{n as p,r as m,t as h}from"./section-BmtmIWBy.js";import{t as g}from"./sheet-sQ37a4rt.js";import{t as _}from"./secret-DJvwiNEB.js";var v=[`node`,`python`,`php`],y=`$everdesk.push(["identify", { token: "TOKEN_FROM_YOUR_SERVER" }])`,b=2,x={node:`Node.js`,python:`Python`,php:`PHP`};function S(){let f=n(),g=t(),S=e(`settings`),[w,T]=s(null),[E,D]=s(`node`),{act:O,problem:k}=r(),A=e=>void O(()=>g.write(`PUT`,`settings`,e)),j=async e=>{let t={title:f(`ask.remove`,{name:e}),text:f(`id.remove_why`)};await g.confirm({...t,go:f(`do.remove`),stay:f(`cancel`)})&&await O(()=>g.write(`DELETE`,`identity-keys/${e}`,void 0,{changes:[`settings`]}))};return a(h,{path:`settings`,known:S,children:e=>{let t=e.identity_keys;return a(o,{children:[a(m,{of:f(`tab.identity`),children:t.length<b&&a(`button`,{type:`button`,class:`btn main small`,onClick:()=>T(`new`),children:[a(i,{path:`M10 4.2v11.6M4.2 10h11.6`,size:14}),f(`key.one`)]})}),a(`p`,{class:`about`,children:f(`id.about`)}),a(c,{problem:k}),t.length===0&&a(p,{title:f(`id.none`),text:f(`id.none_why`)}),a(`ul`,{class:`rows`,children:t.map(e=>a(`li`,{children:[a(`div`,{children:a(`b`,{children:e})}),a(`button`,{type:`button`,class:`btn small`,"aria-label":f(`do.remove_one`,{name:e}),onClick:()=>void j(e),children:f(`do.remove`)})]},e))}),a(d,{label:f(`id.required`),hint:f(`id.required_why`),isOn:e.identity===`required`,onSwitch:e=>A({identity:e?`required`:`optional`})}),a(d,{label:f(`id.keep`),isOn:e.keep_logins_of_removed_keys,onSwitch:e=>A({keep_logins_of_removed_keys:e})}),a(m,{of:f(`id.server`),level:2,children:a(u,{label:f(`id.server`),value:E,options:v.map(e=>[e,x[e]]),onPick:D})}),a(l,{text:function(e,t,n){let[r,i]=[t,n].map(e=>JSON.stringify(e));return e===`node`?`import { createHmac, randomUUID } from 'node:crypto'

const key = Buffer.from(process.env.EVERDESK_IDENTITY_KEY, 'base64url')
const part = value => Buffer.from(JSON.stringify(value)).toString('base64url')

export function everdeskToken(user) {
  const exp = Math.floor(Date.now() / 1000) + 3600
  const claims = { sub: user.id, aud: ${r}, exp, jti: randomUUID(), name: user.name, email: user.email }
  const text = part({ alg: 'HS256', typ: 'JWT', kid: ${i} }) + '.' + part(claims)
  return text + '.' + createHmac('sha256', key).update(text).digest('base64url')
}`:e===`python`?`import base64, hashlib, hmac, json, os, time, uuid

secret = os.environ["EVERDESK_IDENTITY_KEY"]
key = base64.urlsafe_b64decode(secret + "=" * (-len(secret) % 4))

def part(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()

def everdesk_token(user):
    head = {"alg": "HS256", "typ": "JWT", "kid": ${i}}
    claims = {"sub": str(user.id), "aud": ${r}, "exp": int(time.time()) + 3600,
              "jti": str(uuid.uuid4()), "name": user.name, "email": user.email}
    text = ".".join(part(json.dumps(each).encode()) for each in (head, claims))
    return text + "." + part(hmac.new(key, text.encode(), hashlib.sha256).digest())`:`<?php
function everdesk_part(string $data): string {
    return rtrim(strtr(base64_encode($data), '+/', '-_'), '=');
}

function everdesk_token($user): string {
    $key = base64_decode(strtr(getenv('EVERDESK_IDENTITY_KEY'), '-_', '+/'));
    $head = ['alg' => 'HS256', 'typ' => 'JWT', 'kid' => ${i}];
    $claims = ['sub' => (string) $user->id, 'aud' => ${r}, 'exp' => time() + 3600,
               'jti' => bin2hex(random_bytes(16)), 'name' => $user->name, 'email' => $user->email];
    $text = everdesk_part(json_encode($head)) . '.' . everdesk_part(json_encode($claims));
    return $text . '.' . everdesk_part(hash_hmac('sha256', $text, $key, true));
}`}(E,g.account.site,t[0]??`main`),label:f(`id.server`)}),a(m,{of:f(`id.page`),level:2}),a(l,{text:y,label:f(`id.page`)}),w===`new`&&a(C,{taken:t,onClose:()=>T(null),onKey:e=>T({secret:e})}),w&&w!==`new`&&a(_,{title:`id.made`,about:`id.made_why`,secret:w.secret,onClose:()=>T(null)})]})}})}function C({taken:e,onClose:r,onKey:i}){let o=n(),c=t(),[l,u]=s(e.length?`key-${new Date().getFullYear()}`:`main`),d=e.includes(l);return a(g,{title:o(`id.new`),go:o(`do.create`),onClose:r,save:async()=>{let e=`identity-keys/${l}`,{secret:t}=await c.write(`PUT`,e,void 0,{changes:[`settings`]});setTimeout(()=>i(t))},children:a(f,{label:o(`say.name`),hint:o(`say.plain_name`),fault:d?o(`say.taken`):void 0,required:!0,maxLength:64,pattern:`[A-Za-z0-9._\\-]+`,value:l,onText:u})})}export{S as Identity};