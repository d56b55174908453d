import type { ComponentChildren } from 'preact'
import { canUsePasskeys } from '../../api/passkeys.ts'
import { useSignInWords } from '../../ui/sign-in/words.ts'
import type { Change, SignInMethods } from './changes.ts'

/** The agent's sign-in methods, each with its actions. */
export function MethodList({ methods, onPick }: { methods: SignInMethods; onPick: (change: Change) => void }) {
  const say = useSignInWords()
  const { totp, passkeys, sso_label, sso_linked } = methods
  const day = new Intl.DateTimeFormat(say.locale, { dateStyle: 'medium' })
  const button = (text: string, change: Change) => (
    <button type="button" class="btn small" aria-label={change.title} onClick={() => onPick(change)}>
      {text}
    </button>
  )
  const remove = (method: string, title: string, text = say('you.remove')) =>
    button(text, { kind: 'remove', method, title })
  return (
    <ul>
      <Row name={say('totp.title')} state={say(totp ? 'own.on' : 'own.off')}>
        {button(say(totp ? 'own.replace' : 'own.add'), {
          kind: 'totp',
          title: say(totp ? 'totp.replace' : 'totp.add'),
        })}
        {totp && remove('totp', say('totp.remove'))}
      </Row>
      <Row name={say('passkey.title')} state={say(canUsePasskeys() ? 'passkey.why' : 'passkey.unavailable')}>
        {canUsePasskeys() && button(say('own.add'), { kind: 'passkey', title: say('passkey.add') })}
      </Row>
      {passkeys.map(({ id, name, origin, created_ms, used_ms }) => (
        <Row
          key={id}
          name={name}
          isNested
          state={
            origin === location.origin
              ? say(used_ms ? 'passkey.used' : 'passkey.added', { day: day.format(used_ms ?? created_ms) })
              : say('passkey.elsewhere', { origin })
          }
        >
          {remove(id, say('passkey.remove', { name }))}
        </Row>
      ))}
      {(totp || passkeys.length > 0) && (
        <Row name={say('recovery.title')} state={say('recovery.left', { n: methods.recovery_codes_left })}>
          {button(say('own.replace'), { kind: 'recovery', title: say('recovery.renew') })}
        </Row>
      )}
      {sso_label && (
        <Row name={say('sso.title')} state={say(sso_linked ? 'sso.on' : 'sso.off', { name: sso_label })}>
          {sso_linked
            ? remove('sso', say('sso.unlink_from', { name: sso_label }), say('sso.unlink'))
            : button(say('sso.link'), { kind: 'sso', title: say('sso.link_to', { name: sso_label }) })}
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
