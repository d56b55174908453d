import{A as e,D as t,I as n,L as r,O as i,Y as a,k as o,m as s,q as c}from"./admin-C8Ie3bhx.js";import{t as l}from"./code-C2VxWvyY.js";import{i as u,o as d,s as f}from"./form-ClLnVn25.js";import{n as p,r as m,t as h}from"./section-Ca3bxf6B.js";import{t as g}from"./sheet-CCkSVAMs.js";import{t as _}from"./secret-BAg-Huhm.js";var v=[`node`,`python`,`php`],y=`$everdesk.push(["identify", { token: "TOKEN_FROM_YOUR_SERVER" }])`,b=2,x={node:`Node.js`,python:`Python`,php:`PHP`};function S(){let f=t(),g=e(),S=o(`settings`),[w,T]=c(null),[E,D]=c(`node`),{act:O,problem:k}=i(),A=e=>void O(()=>g.write(`PUT`,`settings`,e)),j=async e=>{let t={title:f(`ask.remove`,{name:e}),text:f(`id.remove_why`)};await g.confirm({...t,go:f(`do.remove`),stay:f(`cancel`)})&&await O(()=>g.write(`DELETE`,`identity-keys/${e}`,void 0,{changes:[`settings`]}))};return r(h,{path:`settings`,known:S,children:e=>{let t=e.identity_keys;return r(a,{children:[r(m,{of:f(`tab.identity`),children:t.length<b&&r(`button`,{type:`button`,class:`btn main small`,onClick:()=>T(`new`),children:[r(n,{path:`M10 4.2v11.6M4.2 10h11.6`,size:14}),f(`key.one`)]})}),r(`p`,{class:`about`,children:f(`id.about`)}),r(s,{problem:k}),t.length===0&&r(p,{title:f(`id.none`),text:f(`id.none_why`)}),r(`ul`,{class:`rows`,children:t.map(e=>r(`li`,{children:[r(`div`,{children:r(`b`,{children:e})}),r(`button`,{type:`button`,class:`btn small`,"aria-label":f(`do.remove_one`,{name:e}),onClick:()=>void j(e),children:f(`do.remove`)})]},e))}),r(d,{label:f(`id.required`),hint:f(`id.required_why`),isOn:e.identity===`required`,onSwitch:e=>A({identity:e?`required`:`optional`})}),r(d,{label:f(`id.keep`),isOn:e.keep_logins_of_removed_keys,onSwitch:e=>A({keep_logins_of_removed_keys:e})}),r(m,{of:f(`id.server`),level:2,children:r(u,{label:f(`id.server`),value:E,options:v.map(e=>[e,x[e]]),onPick:D})}),r(l,{text:function(e,t,n){let[r,i]=[t,n].map(e=>JSON.stringify(e));return e===`node`?`import { createHmac, randomUUID } from 'node:crypto'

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
}`}(E,g.account.site,t[0]??`main`),label:f(`id.server`)}),r(m,{of:f(`id.page`),level:2}),r(l,{text:y,label:f(`id.page`)}),w===`new`&&r(C,{taken:t,onClose:()=>T(null),onKey:e=>T({secret:e})}),w&&w!==`new`&&r(_,{title:`id.made`,about:`id.made_why`,secret:w.secret,onClose:()=>T(null)})]})}})}function C({taken:n,onClose:i,onKey:a}){let o=t(),s=e(),[l,u]=c(n.length?`key-${new Date().getFullYear()}`:`main`),d=n.includes(l);return r(g,{title:o(`id.new`),go:o(`do.create`),onClose:i,save:async()=>{let e=`identity-keys/${l}`,{secret:t}=await s.write(`PUT`,e,void 0,{changes:[`settings`]});setTimeout(()=>a(t))},children:r(f,{label:o(`say.name`),hint:o(`say.plain_name`),fault:d?o(`say.taken`):void 0,required:!0,maxLength:64,pattern:`[A-Za-z0-9._\\-]+`,value:l,onText:u})})}export{S as Identity};