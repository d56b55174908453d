import{G as e,K as t,W as n,_ as r,_t as i,et as a,g as o,h as s,k as c,q as l,tt as u,yt as d}from"./admin-DQgrQGn7.js";import{t as f}from"./code-A9S8Ohps.js";import{i as p,o as m,s as h}from"./form-yXHVLNRt.js";import{t as g}from"./sheet-Cr63FZRH.js";import{t as _}from"./secret-DrVtX_r2.js";var v=[`node`,`python`,`php`],y=`$everdesk.push(["identify", { token: "TOKEN_FROM_YOUR_SERVER" }])`,b=2,x={node:`Node.js`,python:`Python`,php:`PHP`};function S(){let h=n(),g=l(),S=t(`settings`),[w,T]=i(null),[E,D]=i(`node`),{act:O,problem:k}=e(),A=e=>void O(()=>g.write(`PUT`,`settings`,e)),j=async e=>{let t={title:h(`confirm.remove`,{name:e}),text:h(`identity.remove_warning`)};await g.confirm({...t,confirmLabel:h(`action.remove`),cancelLabel:h(`cancel`)})&&await O(()=>g.write(`DELETE`,`identity-keys/${e}`,void 0,{changes:[`settings`]}))};return u(s,{path:`settings`,resource:S,children:e=>{let t=e.identity_keys;return u(d,{children:[u(r,{text:h(`tab.identity`),children:t.length<b&&u(`button`,{type:`button`,class:`btn primary small`,onClick:()=>T(`new`),children:[u(a,{path:`M10 4.2v11.6M4.2 10h11.6`,size:14}),h(`api_key.new`)]})}),u(`p`,{class:`description`,children:h(`identity.description`)}),u(c,{problem:k}),t.length===0&&u(o,{title:h(`identity.empty`),text:h(`identity.empty_description`)}),u(`ul`,{class:`rows`,children:t.map(e=>u(`li`,{children:[u(`div`,{children:u(`b`,{children:e})}),u(`button`,{type:`button`,class:`btn small`,"aria-label":h(`action.remove_named`,{name:e}),onClick:()=>void j(e),children:h(`action.remove`)})]},e))}),u(m,{label:h(`identity.required`),hint:h(`identity.required_hint`),isOn:e.identity===`required`,onSwitch:e=>A({identity:e?`required`:`optional`})}),u(m,{label:h(`identity.keep_signed_in`),isOn:e.keep_logins_of_removed_keys,onSwitch:e=>A({keep_logins_of_removed_keys:e})}),u(r,{text:h(`identity.server_code`),level:2,children:u(p,{label:h(`identity.server_code`),value:E,options:v.map(e=>[e,x[e]]),onPick:D})}),u(f,{text:function(e,t,n){let[r,i]=[t,n].map(e=>JSON.stringify(e));return e===`node`?`import { createHmac, randomUUID } from 'node:crypto'

const key = Buffer.from(process.env.EVERDESK_IDENTITY_KEY, 'base64url')
const part = value => Buffer.from(JSON.stringify(value)).toString('base64url')

export function everdeskToken(user) {
  const exp = Math.floor(Date.now() / 1000) + 3600
  const claims = { sub: user.id, aud: ${r}, exp, jti: randomUUID(), name: user.name,
                   email: user.email, email_verified: user.emailVerified }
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
              "jti": str(uuid.uuid4()), "name": user.name, "email": user.email,
              "email_verified": user.email_verified}
    text = ".".join(part(json.dumps(each).encode()) for each in (head, claims))
    return text + "." + part(hmac.new(key, text.encode(), hashlib.sha256).digest())`:`<?php
function everdesk_part(string $data): string {
    return rtrim(strtr(base64_encode($data), '+/', '-_'), '=');
}

function everdesk_token($user): string {
    $key = base64_decode(strtr(getenv('EVERDESK_IDENTITY_KEY'), '-_', '+/'));
    $head = ['alg' => 'HS256', 'typ' => 'JWT', 'kid' => ${i}];
    $claims = ['sub' => (string) $user->id, 'aud' => ${r}, 'exp' => time() + 3600,
               'jti' => bin2hex(random_bytes(16)), 'name' => $user->name, 'email' => $user->email,
               'email_verified' => (bool) $user->email_verified];
    $text = everdesk_part(json_encode($head)) . '.' . everdesk_part(json_encode($claims));
    return $text . '.' . everdesk_part(hash_hmac('sha256', $text, $key, true));
}`}(E,g.account.site,t[0]??`main`),label:h(`identity.server_code`)}),u(r,{text:h(`identity.website_code`),level:2}),u(f,{text:y,label:h(`identity.website_code`)}),w===`new`&&u(C,{taken:t,onClose:()=>T(null),onKey:e=>T({secret:e})}),w&&w!==`new`&&u(_,{title:`identity.created`,description:`identity.created_hint`,secret:w.secret,onClose:()=>T(null)})]})}})}function C({taken:e,onClose:t,onKey:r}){let a=n(),o=l(),[s,c]=i(e.length?`key-${new Date().getFullYear()}`:`main`),d=e.includes(s);return u(g,{title:a(`identity.new`),submitLabel:a(`action.create`),onClose:t,save:async()=>{let e=`identity-keys/${s}`,{secret:t}=await o.write(`PUT`,e,void 0,{changes:[`settings`]});setTimeout(()=>r(t))},children:u(h,{label:a(`common.name`),hint:a(`common.invalid_name`),error:d?a(`common.name_taken`):void 0,required:!0,maxLength:64,pattern:`[A-Za-z0-9._\\-]+`,value:s,onText:c})})}export{S as Identity};