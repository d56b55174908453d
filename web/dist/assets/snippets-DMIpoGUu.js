var e={html:(e,t)=>`<script>
window.$everdesk = window.$everdesk || [];
$everdesk.push(["boot", { site: ${JSON.stringify(t)} }]);
<\/script>
<script async src="${e}widget.js"><\/script>`,tag:(e,t)=>`<script async src="${e}widget.js" data-site="${t}"><\/script>`,npm:(e,t)=>`npm install @everdesk/widget

import { boot } from '@everdesk/widget'

boot('${e}', { site: ${JSON.stringify(t)} })`};function t(e,t,n={}){let r=Object.entries({site:t,...n}).filter(([,e])=>e);return`${e}widget/?${new URLSearchParams(r)}`}export{t as n,e as t};