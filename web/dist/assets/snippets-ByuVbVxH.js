var e=(e,t)=>`{ site: ${JSON.stringify(e)}${t?`, fingerprint: "${t}"`:``} }`,t={html:(t,n,r)=>`<script>
window.$everdesk = window.$everdesk || [];
$everdesk.push(["boot", ${e(n,r)}]);
<\/script>
<script async src="${t}widget.js"><\/script>`,tag:(e,t,n)=>`<script async src="${e}widget.js" data-site="${t}"${n?` data-fingerprint="${n}"`:``}><\/script>`,npm:(t,n,r)=>`import { boot } from '@everdesk/widget'

boot('${t}', ${e(n,r)})`},n=e=>`npm install ${e}widget/everdesk-widget-0.1.0.tgz`;function r(e,t,n={}){let r=Object.entries({site:t,...n}).filter(([,e])=>e);return`${e}widget/?${new URLSearchParams(r)}`}export{r as n,n as r,t};