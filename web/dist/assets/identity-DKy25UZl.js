import{Ct as e,P as t,Q as n,Tt as r,X as i,Y as a,Z as o,_ as s,g as c,ot as l,st as u,v as d,y as f}from"./admin-C1llZ8jw.js";import{t as p}from"./code-Dpc6qji9.js";import{i as m,o as h,s as g}from"./form-CBX_zdDv.js";import{t as _}from"./sheet-BE16Izr3.js";import{t as v}from"./secret-CaDrNAMl.js";var y=[`node`,`python`,`php`],b=`$everdesk.push(["identify", { token: "TOKEN_FROM_YOUR_SERVER" }])`,x=2,S={node:`Node.js`,python:`Python`,php:`PHP`};function C(){let g=a(),_=n(),C=o(`settings`),[T,E]=e(null),[D,O]=e(`node`),{act:k,problem:A}=i(),j=e=>void k(()=>_.write(`PUT`,`settings`,e)),M=async e=>{let t={title:g(`confirm.remove`,{name:e}),text:g(`identity.remove_warning`)};await _.confirm({...t,confirmLabel:g(`action.remove`),cancelLabel:g(`cancel`)})&&await k(()=>_.write(`DELETE`,`identity-keys/${e}`,void 0,{changes:[`settings`]}))};return u(c,{path:`settings`,resource:C,children:e=>{let n=e.identity_keys;return u(r,{children:[u(d,{children:n.length<x&&u(`button`,{type:`button`,class:`btn primary small`,onClick:()=>E(`new`),children:[u(l,{path:`M10 4.2v11.6M4.2 10h11.6`,size:14}),g(`api_key.new`)]})}),u(`p`,{class:`description`,children:g(`identity.description`)}),u(t,{problem:A}),n.length===0&&u(s,{title:g(`identity.empty`),text:g(`identity.empty_description`)}),u(`ul`,{class:`rows`,children:n.map(e=>u(`li`,{children:[u(`div`,{children:u(`b`,{children:e})}),u(`button`,{type:`button`,class:`btn small`,"aria-label":g(`action.remove_named`,{name:e}),onClick:()=>void M(e),children:g(`action.remove`)})]},e))}),u(h,{label:g(`identity.required`),hint:g(`identity.required_hint`),isOn:e.identity===`required`,onSwitch:e=>j({identity:e?`required`:`optional`})}),u(h,{label:g(`identity.keep_signed_in`),isOn:e.keep_logins_of_removed_keys,onSwitch:e=>j({keep_logins_of_removed_keys:e})}),u(f,{text:g(`identity.server_code`),children:u(m,{label:g(`identity.server_code`),value:D,options:y.map(e=>[e,S[e]]),onPick:O})}),u(p,{text:function(e,t,n){let[r,i]=[t,n].map(e=>JSON.stringify(e));return e===`node`?`import { createHmac, randomUUID } from 'node:crypto'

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
}`}(D,_.account.site,n[0]??`main`),label:g(`identity.server_code`)}),u(f,{text:g(`identity.website_code`)}),u(p,{text:b,label:g(`identity.website_code`)}),T===`new`&&u(w,{taken:n,onClose:()=>E(null),onKey:e=>E({secret:e})}),T&&T!==`new`&&u(v,{title:`identity.created`,description:`identity.created_hint`,secret:T.secret,onClose:()=>E(null)})]})}})}function w({taken:t,onClose:r,onKey:i}){let o=a(),s=n(),[c,l]=e(t.length?`key-${new Date().getFullYear()}`:`main`),d=t.includes(c);return u(_,{title:o(`identity.new`),submitLabel:o(`action.create`),onClose:r,save:async()=>{let e=`identity-keys/${c}`,{secret:t}=await s.write(`PUT`,e,void 0,{changes:[`settings`]});setTimeout(()=>i(t))},children:u(g,{label:o(`common.name`),hint:o(`common.invalid_name`),error:d?o(`common.name_taken`):void 0,required:!0,maxLength:64,pattern:`[A-Za-z0-9._\\-]+`,value:c,onText:l})})}export{C as Identity};