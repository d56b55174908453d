import{B as e,H as t,T as n,V as r,X as i,Y as a,ft as o,mt as s,z as c}from"./admin-DbmJgZo2.js";import{t as l}from"./code-Bf4nU7r0.js";import{i as u,o as d,s as f}from"./form-DGpK6zlN.js";import{n as p,r as m,t as h}from"./section-BYx2lGMT.js";import{t as g}from"./sheet-ADL6N3Or.js";import{t as _}from"./secret-D5TpaW-3.js";var v=[`node`,`python`,`php`],y=`$everdesk.push(["identify", { token: "TOKEN_FROM_YOUR_SERVER" }])`,b=2,x={node:`Node.js`,python:`Python`,php:`PHP`};function S(){let f=c(),g=t(),S=r(`settings`),[w,T]=o(null),[E,D]=o(`node`),{act:O,problem:k}=e(),A=e=>void O(()=>g.write(`PUT`,`settings`,e)),j=async e=>{let t={title:f(`confirm.remove`,{name:e}),text:f(`identity.remove_warning`)};await g.confirm({...t,confirmLabel:f(`action.remove`),cancelLabel:f(`cancel`)})&&await O(()=>g.write(`DELETE`,`identity-keys/${e}`,void 0,{changes:[`settings`]}))};return i(h,{path:`settings`,resource:S,children:e=>{let t=e.identity_keys;return i(s,{children:[i(m,{text:f(`tab.identity`),children:t.length<b&&i(`button`,{type:`button`,class:`btn primary small`,onClick:()=>T(`new`),children:[i(a,{path:`M10 4.2v11.6M4.2 10h11.6`,size:14}),f(`api_key.new`)]})}),i(`p`,{class:`description`,children:f(`identity.description`)}),i(n,{problem:k}),t.length===0&&i(p,{title:f(`identity.empty`),text:f(`identity.empty_description`)}),i(`ul`,{class:`rows`,children:t.map(e=>i(`li`,{children:[i(`div`,{children:i(`b`,{children:e})}),i(`button`,{type:`button`,class:`btn small`,"aria-label":f(`action.remove_named`,{name:e}),onClick:()=>void j(e),children:f(`action.remove`)})]},e))}),i(d,{label:f(`identity.required`),hint:f(`identity.required_hint`),isOn:e.identity===`required`,onSwitch:e=>A({identity:e?`required`:`optional`})}),i(d,{label:f(`identity.keep_signed_in`),isOn:e.keep_logins_of_removed_keys,onSwitch:e=>A({keep_logins_of_removed_keys:e})}),i(m,{text:f(`identity.server_code`),level:2,children:i(u,{label:f(`identity.server_code`),value:E,options:v.map(e=>[e,x[e]]),onPick:D})}),i(l,{text:function(e,t,n){let[r,i]=[t,n].map(e=>JSON.stringify(e));return e===`node`?`import { createHmac, randomUUID } from 'node:crypto'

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
}`}(E,g.account.site,t[0]??`main`),label:f(`identity.server_code`)}),i(m,{text:f(`identity.website_code`),level:2}),i(l,{text:y,label:f(`identity.website_code`)}),w===`new`&&i(C,{taken:t,onClose:()=>T(null),onKey:e=>T({secret:e})}),w&&w!==`new`&&i(_,{title:`identity.created`,description:`identity.created_hint`,secret:w.secret,onClose:()=>T(null)})]})}})}function C({taken:e,onClose:n,onKey:r}){let a=c(),s=t(),[l,u]=o(e.length?`key-${new Date().getFullYear()}`:`main`),d=e.includes(l);return i(g,{title:a(`identity.new`),submitLabel:a(`action.create`),onClose:n,save:async()=>{let e=`identity-keys/${l}`,{secret:t}=await s.write(`PUT`,e,void 0,{changes:[`settings`]});setTimeout(()=>r(t))},children:i(f,{label:a(`common.name`),hint:a(`common.invalid_name`),error:d?a(`common.name_taken`):void 0,required:!0,maxLength:64,pattern:`[A-Za-z0-9._\\-]+`,value:l,onText:u})})}export{S as Identity};