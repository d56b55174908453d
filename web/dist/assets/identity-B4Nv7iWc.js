import{C as e,E as t,H as n,M as r,N as i,T as a,W as o,f as s,w as c}from"./admin-BIClCvgZ.js";import{t as l}from"./code-ur9asJNt.js";import{a as u,i as d,n as f}from"./form-C5FPKJaQ.js";import{n as p,r as m,t as h}from"./section-sZBdev2P.js";import{t as g}from"./sheet-DqObfZbb.js";import{t as _}from"./secret-CF932EHp.js";var v=[`node`,`python`,`php`],y=`$everdesk.push(["identify", { token: "TOKEN_FROM_YOUR_SERVER" }])`,b=2,x={node:`Node.js`,python:`Python`,php:`PHP`};function S(){let u=e(),g=t(),S=a(`settings`),[w,T]=n(null),[E,D]=n(`node`),{act:O,problem:k}=c(),A=e=>void O(()=>g.write(`PUT`,`settings`,e)),j=async e=>{let t={title:u(`ask.remove`,{name:e}),text:u(`id.remove_why`)};await g.confirm({...t,go:u(`do.remove`),stay:u(`cancel`)})&&await O(()=>g.write(`DELETE`,`identity-keys/${e}`,void 0,{changes:[`settings`]}))};return i(h,{path:`settings`,known:S,children:e=>{let t=e.identity_keys;return i(o,{children:[i(m,{of:u(`tab.identity`),children:t.length<b&&i(`button`,{type:`button`,class:`btn main small`,onClick:()=>T(`new`),children:[i(r,{path:`M10 4.2v11.6M4.2 10h11.6`,size:14}),u(`key.one`)]})}),i(`p`,{class:`about`,children:u(`id.about`)}),i(s,{problem:k}),t.length===0&&i(p,{title:u(`id.none`),text:u(`id.none_why`)}),i(`ul`,{class:`rows`,children:t.map(e=>i(`li`,{children:[i(`div`,{children:i(`b`,{children:e})}),i(`button`,{type:`button`,class:`btn small`,"aria-label":u(`do.remove_one`,{name:e}),onClick:()=>void j(e),children:u(`do.remove`)})]},e))}),i(d,{label:u(`id.required`),hint:u(`id.required_why`),isOn:e.identity===`required`,onSwitch:e=>A({identity:e?`required`:`optional`})}),i(d,{label:u(`id.keep`),isOn:e.keep_logins_of_removed_keys,onSwitch:e=>A({keep_logins_of_removed_keys:e})}),i(m,{of:u(`id.server`),level:2,children:i(f,{label:u(`id.server`),value:E,options:v.map(e=>[e,x[e]]),onPick:D})}),i(l,{text:function(e,t,n){let[r,i]=[t,n].map(e=>JSON.stringify(e));return e===`node`?`import { createHmac, randomUUID } from 'node:crypto'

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
}`}(E,g.account.site,t[0]??`main`),label:u(`id.server`)}),i(m,{of:u(`id.page`),level:2}),i(l,{text:y,label:u(`id.page`)}),w===`new`&&i(C,{taken:t,onClose:()=>T(null),onKey:e=>T({secret:e})}),w&&w!==`new`&&i(_,{title:`id.made`,about:`id.made_why`,secret:w.secret,onClose:()=>T(null)})]})}})}function C({taken:r,onClose:a,onKey:o}){let s=e(),c=t(),[l,d]=n(r.length?`key-${new Date().getFullYear()}`:`main`),f=r.includes(l);return i(g,{title:s(`id.new`),go:s(`do.create`),onClose:a,save:async()=>{let e=`identity-keys/${l}`,{secret:t}=await c.write(`PUT`,e,void 0,{changes:[`settings`]});setTimeout(()=>o(t))},children:i(u,{label:s(`say.name`),hint:s(`say.plain_name`),fault:f?s(`say.taken`):void 0,required:!0,maxLength:64,pattern:`[A-Za-z0-9._\\-]+`,value:l,onText:d})})}export{S as Identity};