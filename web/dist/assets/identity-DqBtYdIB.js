import{Ct as e,J as t,M as n,X as r,Y as i,_ as a,at as o,g as s,h as c,it as l,q as u,xt as d}from"./admin-BBo25xdO.js";import{t as f}from"./code-Ca3jaD_z.js";import{i as p,o as m,s as h}from"./form-DowDgsgF.js";import{t as g}from"./sheet-Dp_CZ27l.js";import{t as _}from"./secret-D9yeIf_3.js";var v=[`node`,`python`,`php`],y=`$everdesk.push(["identify", { token: "TOKEN_FROM_YOUR_SERVER" }])`,b=2,x={node:`Node.js`,python:`Python`,php:`PHP`};function S(){let h=u(),g=r(),S=i(`settings`),[w,T]=d(null),[E,D]=d(`node`),{act:O,problem:k}=t(),A=e=>void O(()=>g.write(`PUT`,`settings`,e)),j=async e=>{let t={title:h(`confirm.remove`,{name:e}),text:h(`identity.remove_warning`)};await g.confirm({...t,confirmLabel:h(`action.remove`),cancelLabel:h(`cancel`)})&&await O(()=>g.write(`DELETE`,`identity-keys/${e}`,void 0,{changes:[`settings`]}))};return o(c,{path:`settings`,resource:S,children:t=>{let r=t.identity_keys;return o(e,{children:[o(a,{text:h(`tab.identity`),children:r.length<b&&o(`button`,{type:`button`,class:`btn primary small`,onClick:()=>T(`new`),children:[o(l,{path:`M10 4.2v11.6M4.2 10h11.6`,size:14}),h(`api_key.new`)]})}),o(`p`,{class:`description`,children:h(`identity.description`)}),o(n,{problem:k}),r.length===0&&o(s,{title:h(`identity.empty`),text:h(`identity.empty_description`)}),o(`ul`,{class:`rows`,children:r.map(e=>o(`li`,{children:[o(`div`,{children:o(`b`,{children:e})}),o(`button`,{type:`button`,class:`btn small`,"aria-label":h(`action.remove_named`,{name:e}),onClick:()=>void j(e),children:h(`action.remove`)})]},e))}),o(m,{label:h(`identity.required`),hint:h(`identity.required_hint`),isOn:t.identity===`required`,onSwitch:e=>A({identity:e?`required`:`optional`})}),o(m,{label:h(`identity.keep_signed_in`),isOn:t.keep_logins_of_removed_keys,onSwitch:e=>A({keep_logins_of_removed_keys:e})}),o(a,{text:h(`identity.server_code`),level:2,children:o(p,{label:h(`identity.server_code`),value:E,options:v.map(e=>[e,x[e]]),onPick:D})}),o(f,{text:function(e,t,n){let[r,i]=[t,n].map(e=>JSON.stringify(e));return e===`node`?`import { createHmac, randomUUID } from 'node:crypto'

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
}`}(E,g.account.site,r[0]??`main`),label:h(`identity.server_code`)}),o(a,{text:h(`identity.website_code`),level:2}),o(f,{text:y,label:h(`identity.website_code`)}),w===`new`&&o(C,{taken:r,onClose:()=>T(null),onKey:e=>T({secret:e})}),w&&w!==`new`&&o(_,{title:`identity.created`,description:`identity.created_hint`,secret:w.secret,onClose:()=>T(null)})]})}})}function C({taken:e,onClose:t,onKey:n}){let i=u(),a=r(),[s,c]=d(e.length?`key-${new Date().getFullYear()}`:`main`),l=e.includes(s);return o(g,{title:i(`identity.new`),submitLabel:i(`action.create`),onClose:t,save:async()=>{let e=`identity-keys/${s}`,{secret:t}=await a.write(`PUT`,e,void 0,{changes:[`settings`]});setTimeout(()=>n(t))},children:o(h,{label:i(`common.name`),hint:i(`common.invalid_name`),error:l?i(`common.name_taken`):void 0,required:!0,maxLength:64,pattern:`[A-Za-z0-9._\\-]+`,value:s,onText:c})})}export{S as Identity};