import { useRef, useState } from 'preact/hooks'
import { RecoveryCodes } from '../../ui/sign-in/recovery-codes.tsx'
import { useSignInWords } from '../../ui/sign-in/words.ts'
import { ChangeForm } from './change-form.tsx'
import type { Change, SignInMethods } from './changes.ts'
import { MethodList } from './method-list.tsx'
import './security.css'

/** The section of the profile in which agents manage their second factors and single sign-on. */
export function Security({ methods, onChanged }: { methods: SignInMethods; onChanged: () => Promise<void> }) {
  const t = useSignInWords()
  const [change, setChange] = useState<Change | null>(null)
  const [codes, setCodes] = useState<readonly string[]>([])
  const heading = useRef<HTMLHeadingElement>(null)
  const close = (newCodes: readonly string[] = []) => {
    // The control that has the focus is about to be removed.
    heading.current?.focus()
    setChange(null)
    setCodes(newCodes)
  }
  return (
    <section class="security">
      <h3 ref={heading} tabIndex={-1}>
        {t('security.title')}
      </h3>
      {change ? (
        <ChangeForm
          change={change}
          methods={methods}
          onDone={newCodes => onChanged().then(() => close(newCodes))}
          onCancel={() => close()}
        />
      ) : codes.length > 0 ? (
        <>
          <h4>{t('recovery.save')}</h4>
          <RecoveryCodes codes={codes} />
          <button type="button" class="btn primary" onClick={() => close()}>
            {t('recovery.saved')}
          </button>
        </>
      ) : (
        <>
          <p class="hint">{t(methods.second_factor_required ? 'security.required' : 'security.description')}</p>
          <MethodList methods={methods} onPick={setChange} />
        </>
      )}
    </section>
  )
}
