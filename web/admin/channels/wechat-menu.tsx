import { useState } from 'preact/hooks'
import type { SiteSchema } from '../../api/schemas.ts'
import { Alert } from '../../ui/alert.tsx'
import { ErrorMessage } from '../components/feedback.tsx'
import { Collapsible, SelectField, TextField } from '../components/form.tsx'
import { slowRequest } from '../site/slow-request.ts'
import { useAction, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { type Account, accountPath } from './platforms.ts'
import { useChannelWords } from './words.ts'

type Menu = Account['menu']
type Item = Menu[number]

const BUTTONS_MAX = 3
const GROUP_ITEMS_MAX = 5

/** Whether the item at this index makes the menu exceed WeChat's limits. */
function isSurplus(menu: Menu, at: number): boolean {
  const buttons = menu.slice(0, at + 1).map((item, index) => item.group?.trim() || index)
  const same = buttons.filter(button => button === buttons[at]).length
  return same > GROUP_ITEMS_MAX || (same === 1 && new Set(buttons).size > BUTTONS_MAX)
}

/** Edits and publishes an official account's menu. `saved` is null while there are unsaved changes. */
export function WechatMenu({
  menu,
  onChange,
  saved,
}: {
  menu: Menu
  onChange: (menu: Menu) => void
  saved: Account | null
}) {
  const t = useChannelWords()
  return (
    <Collapsible title={t('wechat_menu.title')}>
      <p class="muted">{t('wechat_menu.hint')}</p>
      {menu.map((item, at) => (
        <ItemFields
          key={at}
          number={at + 1}
          item={item}
          isSurplus={isSurplus(menu, at)}
          onChange={part => onChange(menu.map(each => (each === item ? { ...item, ...part } : each)))}
          onRemove={() => onChange(menu.filter(each => each !== item))}
        />
      ))}
      <p class="channel-buttons">
        {menu.length < BUTTONS_MAX * GROUP_ITEMS_MAX && (
          <button
            type="button"
            class="btn small"
            onClick={() => onChange([...menu, { group: '', name: '', is_link: false, content: '' }])}
          >
            {t('wechat_menu.add')}
          </button>
        )}
      </p>
      {saved ? <Publish account={saved} /> : <p class="muted">{t('channel_account.save_first')}</p>}
    </Collapsible>
  )
}

interface ItemProps {
  number: number
  item: Item
  isSurplus: boolean
  onChange: (part: Partial<Item>) => void
  onRemove: () => void
}

function ItemFields({ number, item, isSurplus, onChange, onRemove }: ItemProps) {
  const t = useChannelWords()
  const tAdmin = useWords()
  const name = t('wechat_menu.item', { number })
  return (
    <fieldset class="menu-item-fields">
      <legend>{name}</legend>
      <div class="two-columns">
        <TextField
          label={t('wechat_menu.label')}
          required
          maxBytes={item.group?.trim() ? 60 : 16}
          value={item.name}
          onText={name => onChange({ name })}
        />
        <TextField
          label={t('wechat_menu.group')}
          hint={t('channel_account.optional')}
          error={isSurplus ? t('wechat_menu.too_many') : undefined}
          maxBytes={16}
          value={item.group ?? ''}
          onText={group => onChange({ group })}
        />
      </div>
      <SelectField
        label={t('wechat_menu.action')}
        value={item.is_link ? 'link' : 'reply'}
        options={(['reply', 'link'] as const).map(action => [action, t(`wechat_menu.${action}`)] as const)}
        onPick={action => onChange({ is_link: action === 'link' })}
      />
      <TextField
        label={t(item.is_link ? 'wechat_menu.url' : 'wechat_menu.text')}
        {...(item.is_link ? { type: 'url' } : { isMultiline: true, rows: 2 })}
        required
        maxBytes={1024}
        value={item.content}
        onText={content => onChange({ content })}
      />
      <p>
        <button type="button" class="btn ghost small" onClick={onRemove}>
          {tAdmin('action.remove_named', { name })}
        </button>
      </p>
    </fieldset>
  )
}

function Publish({ account }: { account: Account }) {
  const t = useChannelWords()
  const tAdmin = useWords()
  const site = useSite()
  const [result, setResult] = useState<SiteSchema<'ChannelTest'> | null>(null)
  const { act, problem, state } = useAction()
  const label = t(account.menu.length > 0 ? 'wechat_menu.publish' : 'wechat_menu.remove')
  const publish = async () => {
    const question = {
      title: label,
      text: t('wechat_menu.confirm'),
      confirmLabel: label,
      cancelLabel: tAdmin('cancel'),
    }
    if (!(await site.confirm(question))) return
    setResult(null)
    await act(async () => setResult(await slowRequest(site, 'POST', `${accountPath(account.name)}/menu`)))
  }
  return (
    <>
      <p class="channel-buttons">
        <button type="button" class="btn small" aria-disabled={state === 'busy'} onClick={() => void publish()}>
          {label}
        </button>
        <span role="status">{result?.ok && t('wechat_menu.published')}</span>
      </p>
      <Alert text={result && !result.ok ? t('wechat_menu.failed') : null} detail={result?.error ?? undefined} />
      <ErrorMessage problem={problem} />
    </>
  )
}
