// Markup, script URLs and layout-breaking text. Every page must show these as plain text.
export const TEXTS = [
  '<img src=x onerror="window.harmed=1"><script>window.harmed=1</script>',
  "\"><svg/onload=window.harmed=1> ' onfocus=window.harmed=1 autofocus x='",
  'javascript:window.harmed=1 JavaScript://https://a.example/%0Awindow.harmed=1 data:text/html,<script>window.harmed=1</script>',
  '\u202egpj.exe \u2066\u202e left over \u2067\u202d',
  'W'.repeat(16_000),
  '🙂'.repeat(4_000),
  `https://shop.example/${'very-long-address/'.repeat(100)}?a=<b>&c="d"`,
  `Z${'\u0301\u0489\u0335\u0360'.repeat(300)}algo`,
  '{name} {n} $& $1 %s \u0000\u0007\u0085\n\n\n\n\nlast',
]
