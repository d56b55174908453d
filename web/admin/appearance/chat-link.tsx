import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { encode, renderSVG } from 'uqr'
import { Icon } from '../../ui/icon.tsx'
import { WIDGET_LANGUAGES } from '../../ui/languages.ts'
import { saveFile } from '../../ui/save-file.ts'
import { Warning } from '../../ui/warning.tsx'
import { Code } from '../components/code.tsx'
import { SelectField } from '../components/form.tsx'
import { SectionTitle } from '../components/section.tsx'
import { useFingerprint } from '../encryption/use-fingerprint.ts'
import { external } from '../icons.ts'
import type { Desk } from '../people/people-data.ts'
import { useResource, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import './appearance.css'
import { languageName } from './settings.ts'
import { chatLink } from './snippets.ts'
import { WechatFiles } from './wechat-files.tsx'

/** Scanners need a margin of four modules. */
const QR_OPTIONS = { ecc: 'M', border: 4 } as const
const MODULE_PX = 24
const LOOPBACK = /^(localhost|127\..*|\[::1\])$/

/** The link to the standalone chat page, and its QR code. */
export function ChatLink() {
  const t = useWords()
  const site = useSite()
  const teams = useResource<Desk>('desk').value?.teams ?? []
  const [locale, setLocale] = useState('')
  const [team, setTeam] = useState('')
  const link = chatLink(site.api.nodes[0] ?? '', site.account.site, { locale, team, fingerprint: useFingerprint() })
  return (
    <>
      <p class="description">{t('chat_link.description')}</p>
      <div class="plain-form two-columns">
        <SelectField
          label={t('appearance.language')}
          value={locale}
          options={[
            ['', t('chat_link.any_language')],
            ...WIDGET_LANGUAGES.map(tag => [tag, languageName(tag, t.locale)] as const),
          ]}
          onPick={setLocale}
        />
        {teams.length > 0 && (
          <SelectField
            label={t('routing.team')}
            value={team}
            options={[['', t('routing.default')], ...teams.map(each => [each.team, each.name] as const)]}
            onPick={setTeam}
          />
        )}
      </div>
      <Code text={link} label={t('tab.link')} />
      <p>
        <a class="btn small" href={link} target="_blank" rel="noopener noreferrer">
          <Icon path={external} size={14} />
          {t('install.try_chat')}
        </a>
      </p>
      {LOOPBACK.test(location.hostname) && <Warning>{t('chat_link.local_warning')}</Warning>}
      <SectionTitle text={t('chat_link.qr')} />
      <QrCode text={link} fileName={`${site.account.site}-chat`} />
      <WechatFiles />
    </>
  )
}

function QrCode({ text, fileName }: { text: string; fileName: string }) {
  const t = useWords()
  const canvas = useRef<HTMLCanvasElement>(null)
  const { size, data } = encode(text, QR_OPTIONS)
  useLayoutEffect(() => {
    const context = canvas.current?.getContext('2d')
    for (const [y, row] of data.entries())
      for (const [x, isDark] of row.entries()) {
        if (context) context.fillStyle = isDark ? '#000' : '#fff'
        context?.fillRect(x * MODULE_PX, y * MODULE_PX, MODULE_PX, MODULE_PX)
      }
  }, [text])
  const savePng = () => canvas.current?.toBlob(png => png && saveFile(`${fileName}.png`, png))
  const saveSvg = () => saveFile(`${fileName}.svg`, renderSVG(text, QR_OPTIONS), 'image/svg+xml')
  return (
    <div class="qr">
      <canvas
        ref={canvas}
        width={size * MODULE_PX}
        height={size * MODULE_PX}
        role="img"
        aria-label={t('chat_link.qr')}
      />
      <button type="button" class="btn small" onClick={savePng}>
        {t('chat_link.download', { format: 'PNG' })}
      </button>
      <button type="button" class="btn small" onClick={saveSvg}>
        {t('chat_link.download', { format: 'SVG' })}
      </button>
    </div>
  )
}
