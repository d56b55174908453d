// The entry points to WhatsApp's template picker, which loads on demand.
import { useEffect, useState } from 'preact/hooks'
import type { SiteResponse } from '../../api/schemas.ts'
import { lazy } from '../../ui/lazy.tsx'
import { useDesk, useScreen } from '../use-screen.ts'

export const TemplateDialog = lazy(() => import('./template-dialog.tsx').then(file => file.TemplateDialog))

/** The names of the WhatsApp channels that can send templates with variables. Empty until they are loaded. */
export function useWhatsappNumbers(): readonly string[] {
  const { api } = useScreen().desk
  const isViewer = useDesk().me.role === 'viewer'
  const [numbers, setNumbers] = useState<readonly string[]>([])
  useEffect(() => {
    if (isViewer) return
    api.get<SiteResponse<'WhatsappNumbers'>>('whatsapp-numbers').then(
      list => setNumbers(list.numbers),
      () => {},
    )
  }, [api, isViewer])
  return numbers
}
