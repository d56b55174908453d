var e=(e,t)=>`{ site: ${JSON.stringify(e)}${t?`, fingerprint: "${t}"`:``} }`,t={html:(t,n,r)=>`<script>
window.$everdesk = window.$everdesk || [];
$everdesk.push(["boot", ${e(n,r)}]);
<\/script>
<script async src="${t}widget.js"><\/script>`,tag:(e,t,n)=>`<script async src="${e}widget.js" data-site="${t}"${n?` data-fingerprint="${n}"`:``}><\/script>`};function n(e,t,n={}){let r=Object.entries({site:t,...n}).filter(([,e])=>e);return`${e}widget/?${new URLSearchParams(r)}`}export{n,t};