import type { ComponentChildren } from 'preact'
import { canUsePasskeys } from '../../api/passkeys.ts'
import { useSignInWords } from '../../ui/sign-in/words.ts'
import { type Change, hasFactor, type SignInMethods } from './changes.ts'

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
  const remove = (method: string, title: string, text = t('profile.remove_photo')) =>
    button(text, { kind: 'remove', method, title })
  return (
    <ul>
      <Row name={t('totp.title')} state={t(totp ? 'security.on' : 'security.off')}>
        {button(t(totp ? 'security.replace' : 'security.add'), {
          kind: 'totp',
          title: t(totp ? 'totp.replace' : 'totp.add'),
        })}
        {totp && remove('totp', t('totp.remove'))}
      </Row>
      <Row name={t('passkey.title')} state={t(canUsePasskeys() ? 'passkey.description' : 'passkey.unavailable')}>
        {canUsePasskeys() && button(t('security.add'), { kind: 'passkey', title: t('passkey.add') })}
      </Row>
      {passkeys.map(({ id, name, origin, created_ms, used_ms }) => (
        <Row
          key={id}
          name={name}
          isNested
          state={
            origin === location.origin
              ? t(used_ms ? 'passkey.last_used' : 'passkey.added', { day: day.format(used_ms ?? created_ms) })
              : t('passkey.other_origin', { origin })
          }
        >
          {remove(id, t('passkey.remove', { name }))}
        </Row>
      ))}
      {hasFactor(methods) && (
        <Row name={t('recovery.title')} state={t('recovery.codes_left', { n: methods.recovery_codes_left })}>
          {button(t('security.replace'), { kind: 'recovery', title: t('recovery.renew') })}
        </Row>
      )}
      {sso_label && (
        <Row name={t('sso.title')} state={t(sso_linked ? 'sso.linked_to' : 'sso.not_linked_to', { name: sso_label })}>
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
      <span class="spacer">
        <bdi>{name}</bdi>
        <small class="hint">{state}</small>
      </span>
      {children}
    </li>
  )
}
