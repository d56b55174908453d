import type { ComponentChildren } from 'preact'
import { canUsePasskeys } from '../../api/passkeys.ts'
import { useSignInWords } from '../../ui/sign-in/words.ts'
import type { Change, SignInMethods } from './changes.ts'

/** The agent's sign-in methods, each with its actions. */
export function MethodList({ methods, onPick }: { methods: SignInMethods; onPick: (change: Change) => void }) {
  const t = useSignInWords()
  const { totp, passkeys, sso_label, sso_linked } = methods
  const day = new Intl.DateTimeFormat(t.locale, { dateStyle: 'medium' })
  const button = (text: string, change: Change) => (
    <button type="button" class="btn small" aria-label={change.title} onClick={() => onPick(change)}>
      {text}
    </button>
  )
  const remove = (method: string, title: string, text = t('you.remove')) =>
    button(text, { kind: 'remove', method, title })
  return (
    <ul>
      <Row name={t('totp.title')} state={t(totp ? 'own.on' : 'own.off')}>
        {button(t(totp ? 'own.replace' : 'own.add'), {
          kind: 'totp',
          title: t(totp ? 'totp.replace' : 'totp.add'),
        })}
        {totp && remove('totp', t('totp.remove'))}
      </Row>
      <Row name={t('passkey.title')} state={t(canUsePasskeys() ? 'passkey.why' : 'passkey.unavailable')}>
        {canUsePasskeys() && button(t('own.add'), { kind: 'passkey', title: t('passkey.add') })}
      </Row>
      {passkeys.map(({ id, name, origin, created_ms, used_ms }) => (
        <Row
          key={id}
          name={name}
          isNested
          state={
            origin === location.origin
              ? t(used_ms ? 'passkey.used' : 'passkey.added', { day: day.format(used_ms ?? created_ms) })
              : t('passkey.elsewhere', { origin })
          }
        >
          {remove(id, t('passkey.remove', { name }))}
        </Row>
      ))}
      {(totp || passkeys.length > 0) && (
        <Row name={t('recovery.title')} state={t('recovery.left', { n: methods.recovery_codes_left })}>
          {button(t('own.replace'), { kind: 'recovery', title: t('recovery.renew') })}
        </Row>
      )}
      {sso_label && (
        <Row name={t('sso.title')} state={t(sso_linked ? 'sso.on' : 'sso.off', { name: sso_label })}>
          {sso_linked
            ? remove('sso', t('sso.unlink_from', { name: sso_label }), t('sso.unlink'))
            : button(t('sso.link'), { kind: 'sso', title: t('sso.link_to', { name: sso_label }) })}
        </Row>
      )}
    </ul>
  )
}

interface RowProps {
  name: string
  state: string
  isNested?: boolean
  children: ComponentChildren
}

function Row({ name, state, isNested, children }: RowProps) {
  return (
    <li class={isNested ? 'method nested' : 'method'}>
      <span class="gap">
        <bdi>{name}</bdi>
        <small class="hint">{state}</small>
      </span>
      {children}
    </li>
  )
}
