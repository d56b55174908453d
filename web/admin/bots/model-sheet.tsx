import { useState } from 'preact/hooks'
import { Alert } from '../../ui/alert.tsx'
import { FileDrop } from '../../ui/import/file-drop.tsx'
import { ErrorMessage } from '../components/feedback.tsx'
import { Sheet } from '../components/sheet.tsx'
import { slowRequest } from '../site/slow-request.ts'
import { useAction, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { botPath } from './bot.ts'
import type { Bot } from './types.ts'

const MODEL_MIB_MAX = 48

/** Uploads or removes a model file, which a bot uses instead of a model trained on its entries. */
export function ModelSheet({ bot, onClose }: { bot: Bot; onClose: () => void }) {
  const t = useWords()
  const site = useSite()
  const [isTooLarge, setTooLarge] = useState(false)
  const upload = useAction()
  const removal = useAction()
  const path = `${botPath(bot.name)}/model`
  const choose = (file: File) => {
    const fits = file.size <= MODEL_MIB_MAX * 2 ** 20
    setTooLarge(!fits)
    upload.clear()
    if (fits) void upload.act(() => slowRequest(site, 'PUT', path, file).then(() => site.refresh(['bots'])))
  }
  const remove = async () => {
    const question = {
      title: t('model.remove'),
      text: t('model.remove_warning'),
      confirmLabel: t('action.remove'),
      cancelLabel: t('cancel'),
    }
    if (await site.confirm(question)) await removal.act(() => site.write('DELETE', path))
  }
  const hasFile = bot.model.source === 'file'
  return (
    <Sheet title={t('model.file')} onClose={onClose}>
      <p>{t('model.description')}</p>
      <FileDrop label={t('model.choose_file')} onFile={choose} />
      <p role="status">
        {t(upload.state === 'busy' ? 'model.uploading' : hasFile ? 'model.uses_file' : 'model.self_trained')}
      </p>
      <Alert text={isTooLarge ? t('knowledge.file_too_large', { n: MODEL_MIB_MAX }) : null} />
      <ErrorMessage problem={upload.problem} text="model.rejected" />
      <ErrorMessage problem={removal.problem} />
      {hasFile && (
        <button type="button" class="btn danger add-button" onClick={() => void remove()}>
          {t('model.remove')}
        </button>
      )}
    </Sheet>
  )
}
