import { LoginForm } from '../login-form.tsx'

interface NoticeProps {
  title: string
  text: string
  button: string
  onClick: () => void
}

/** A full-page result of a sign-in, with one button. */
export function Notice({ title, text, button, onClick }: NoticeProps) {
  return (
    <LoginForm
      title={title}
      fields={[]}
      submitLabel={button}
      onSubmit={async () => onClick()}
      explain={() => ({ text: '' })}
    >
      <p role="alert">{text}</p>
    </LoginForm>
  )
}
