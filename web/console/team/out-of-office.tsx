import { useState } from 'preact/hooks'
import { useScreen } from '../use-screen.ts'
import { FormDialog } from '../visitor/form-dialog.tsx'
import type { Agent } from './agents.ts'
import { useTeamWords } from './words.ts'

/** Lets a supervisor start or end Out of office for a teammate, such as one who is ill. */
export function OutOfOfficeButton({ agent, name, isOutOfOffice }: Pick<Agent, 'agent' | 'name' | 'isOutOfOffice'>) {
  const t = useTeamWords()
  const { desk } = useScreen()
  // It is fixed while the dialog is open, so that the teammate's own change cannot reverse the action.
  const [asked, setAsked] = useState<'start' | 'end' | null>(null)
  const offered = isOutOfOffice ? 'end' : 'start'
  const submit = async () => {
    await desk.api.write(asked === 'start' ? 'PUT' : 'DELETE', `seats/${agent}/out-of-office`)
    void desk.refresh()
  }
  return (
    <div class="overview-absence">
      <button type="button" class="btn small" onClick={() => setAsked(offered)}>
        {t(`team_overview.absence_${offered}`)}
      </button>
      {asked && (
        <FormDialog
          title={name}
          action={t(`team_overview.absence_${asked}`)}
          onSubmit={submit}
          onClose={() => setAsked(null)}
        >
          <p>{t(`team_overview.absence_${asked}_hint`)}</p>
        </FormDialog>
      )}
    </div>
  )
}
