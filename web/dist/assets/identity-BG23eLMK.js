import{H as e,M as t,N as n,W as r,a as i,i as a,l as o,o as s,t as c}from"./admin-CIiu4mlk.js";import{t as l}from"./code-j5-KAWdG.js";import{a as u,i as d,n as f}from"./form-Dn3yTmxZ.js";import{n as p,r as m,t as h}from"./section-DQZb6hvL.js";import{t as g}from"./sheet-CpO9G6IH.js";import{t as _}from"./secret-B9MbyZis.js";var v=[`node`,`python`,`php`],y=`$everdesk.push(["identify", { token: "TOKEN_FROM_YOUR_SERVER" }])`,b=2,x={node:`Node.js`,python:`Python`,php:`PHP`};function S(){let u=o(),g=s(),S=i(`settings`),[w,T]=e(null),[E,D]=e(`node`),{act:O,problem:k}=a(),A=e=>void O(()=>g.write(`PUT`,`settings`,e)),j=async e=>{let t={title:u(`ask.remove`,{name:e}),text:u(`id.remove_why`)};await g.ask({...t,go:u(`do.remove`),stay:u(`cancel`)})&&await O(()=>g.write(`DELETE`,`identity-keys/${e}`,void 0,{changes:[`settings`]}))};return n(p,{path:`settings`,known:S,children:e=>{let i=e.identity_keys;return n(r,{children:[n(m,{of:u(`tab.identity`),children:i.length<b&&n(`button`,{type:`button`,class:`btn main small`,onClick:()=>T(`new`),children:[n(t,{path:`M10 4.2v11.6M4.2 10h11.6`,size:14}),u(`key.one`)]})}),n(`p`,{class:`about`,children:u(`id.about`)}),n(c,{problem:k}),i.length===0&&n(h,{title:u(`id.none`),text:u(`id.none_why`)}),n(`ul`,{class:`rows`,children:i.map(e=>n(`li`,{children:[n(`div`,{children:n(`b`,{children:e})}),n(`button`,{type:`button`,class:`btn small`,"aria-label":u(`do.remove_one`,{name:e}),onClick:()=>void j(e),children:u(`do.remove`)})]},e))}),n(d,{label:u(`id.required`),hint:u(`id.required_why`),isOn:e.identity===`required`,onSwitch:e=>A({identity:e?`required`:`optional`})}),n(d,{label:u(`id.keep`),isOn:e.keep_logins_of_removed_keys,onSwitch:e=>A({keep_logins_of_removed_keys:e})}),n(m,{of:u(`id.server`),level:2,children:n(f,{label:u(`id.server`),value:E,options:v.map(e=>[e,x[e]]),onPick:D})}),n(l,{text:function(e,t,n){let[r,i]=[t,n].map(e=>JSON.stringify(e));return e===`node`?`import { createHmac, randomUUID } from 'node:crypto'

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
}`}(E,g.account.site,i[0]??`main`),label:u(`id.server`)}),n(m,{of:u(`id.page`),level:2}),n(l,{text:y,label:u(`id.page`)}),w===`new`&&n(C,{taken:i,onClose:()=>T(null),onKey:e=>T({secret:e})}),w&&w!==`new`&&n(_,{title:`id.made`,about:`id.made_why`,secret:w.secret,onClose:()=>T(null)})]})}})}function C({taken:t,onClose:r,onKey:i}){let a=o(),c=s(),[l,d]=e(t.length?`key-${new Date().getFullYear()}`:`main`),f=t.includes(l);return n(g,{title:a(`id.new`),go:a(`do.create`),onClose:r,save:async()=>{let e=`identity-keys/${l}`,{secret:t}=await c.write(`PUT`,e,void 0,{changes:[`settings`]});setTimeout(()=>i(t))},children:n(u,{label:a(`say.name`),hint:a(`say.plain_name`),fault:f?a(`say.taken`):void 0,required:!0,maxLength:64,pattern:`[A-Za-z0-9._\\-]+`,value:l,onText:d})})}export{S as Identity};