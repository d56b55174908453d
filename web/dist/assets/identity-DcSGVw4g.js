import{$ as e,G as t,H as n,O as r,Q as i,U as a,W as o,_t as s,g as c,h as l,ht as u,m as d}from"./admin-BZMYexiy.js";import{t as f}from"./code-BRNNAJjw.js";import{i as p,o as m,s as h}from"./form-CHafgzeC.js";import{t as g}from"./sheet-CSk6FApD.js";import{t as _}from"./secret-CwN5b6V5.js";var v=[`node`,`python`,`php`],y=`$everdesk.push(["identify", { token: "TOKEN_FROM_YOUR_SERVER" }])`,b=2,x={node:`Node.js`,python:`Python`,php:`PHP`};function S(){let h=n(),g=t(),S=o(`settings`),[w,T]=u(null),[E,D]=u(`node`),{act:O,problem:k}=a(),A=e=>void O(()=>g.write(`PUT`,`settings`,e)),j=async e=>{let t={title:h(`confirm.remove`,{name:e}),text:h(`identity.remove_warning`)};await g.confirm({...t,confirmLabel:h(`action.remove`),cancelLabel:h(`cancel`)})&&await O(()=>g.write(`DELETE`,`identity-keys/${e}`,void 0,{changes:[`settings`]}))};return e(d,{path:`settings`,resource:S,children:t=>{let n=t.identity_keys;return e(s,{children:[e(c,{text:h(`tab.identity`),children:n.length<b&&e(`button`,{type:`button`,class:`btn primary small`,onClick:()=>T(`new`),children:[e(i,{path:`M10 4.2v11.6M4.2 10h11.6`,size:14}),h(`api_key.new`)]})}),e(`p`,{class:`description`,children:h(`identity.description`)}),e(r,{problem:k}),n.length===0&&e(l,{title:h(`identity.empty`),text:h(`identity.empty_description`)}),e(`ul`,{class:`rows`,children:n.map(t=>e(`li`,{children:[e(`div`,{children:e(`b`,{children:t})}),e(`button`,{type:`button`,class:`btn small`,"aria-label":h(`action.remove_named`,{name:t}),onClick:()=>void j(t),children:h(`action.remove`)})]},t))}),e(m,{label:h(`identity.required`),hint:h(`identity.required_hint`),isOn:t.identity===`required`,onSwitch:e=>A({identity:e?`required`:`optional`})}),e(m,{label:h(`identity.keep_signed_in`),isOn:t.keep_logins_of_removed_keys,onSwitch:e=>A({keep_logins_of_removed_keys:e})}),e(c,{text:h(`identity.server_code`),level:2,children:e(p,{label:h(`identity.server_code`),value:E,options:v.map(e=>[e,x[e]]),onPick:D})}),e(f,{text:function(e,t,n){let[r,i]=[t,n].map(e=>JSON.stringify(e));return e===`node`?`import { createHmac, randomUUID } from 'node:crypto'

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
}`}(E,g.account.site,n[0]??`main`),label:h(`identity.server_code`)}),e(c,{text:h(`identity.website_code`),level:2}),e(f,{text:y,label:h(`identity.website_code`)}),w===`new`&&e(C,{taken:n,onClose:()=>T(null),onKey:e=>T({secret:e})}),w&&w!==`new`&&e(_,{title:`identity.created`,description:`identity.created_hint`,secret:w.secret,onClose:()=>T(null)})]})}})}function C({taken:r,onClose:i,onKey:a}){let o=n(),s=t(),[c,l]=u(r.length?`key-${new Date().getFullYear()}`:`main`),d=r.includes(c);return e(g,{title:o(`identity.new`),submitLabel:o(`action.create`),onClose:i,save:async()=>{let e=`identity-keys/${c}`,{secret:t}=await s.write(`PUT`,e,void 0,{changes:[`settings`]});setTimeout(()=>a(t))},children:e(h,{label:o(`common.name`),hint:o(`common.invalid_name`),error:d?o(`common.name_taken`):void 0,required:!0,maxLength:64,pattern:`[A-Za-z0-9._\\-]+`,value:c,onText:l})})}export{S as Identity};