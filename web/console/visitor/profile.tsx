import type { ComponentChildren } from 'preact'
import type { SiteSchema } from '../../api/schemas.ts'
import type { ConversationCustomer, ConversationView } from '../../api/types.ts'
import { Avatar } from '../../ui/avatar.tsx'
import { shield } from '../../ui/console-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { visitorName } from '../../ui/names.ts'
import { sanitizeName } from '../../ui/text.ts'
import { factOf } from '../desk/inbox-row.ts'
import { isSupervisor } from '../permissions.ts'
import { useDesk } from '../use-screen.ts'
import { BlockButton, BlockedTag } from './block.tsx'
import type { ContactName } from './contact.ts'
import { ContactField } from './contact-field.tsx'
import type { Customer } from './use-customer.ts'
import { useVisitorWords } from './words.ts'

export type ProfileView = ConversationView &
  Partial<Pick<SiteSchema<'Conversation'>, 'blocked_until_ms' | 'merged' | 'merged_into'>>

export const useIsSupervisor = () => isSupervisor(useDesk().me.role)

interface Props {
  view: ProfileView
  isOnline: boolean
  /** `corner` is shown beside the name, `tags` after the status tags, and `actions` before the block button. */
  corner?: ComponentChildren
  tags?: ComponentChildren
  actions: ComponentChildren
  /** Null while it loads or if that fails: the session has its own details. */
  customer: Customer | null
  onChanged(customer: Customer): void
  /** How sure it is who writes in the open conversation. */
  sender?: ConversationCustomer['sender'] | undefined
}

/** A customer's contact details and status, at the top of the visitor panel and of a customer's page. */
export function Profile({ view, isOnline, corner, tags, actions, customer, onChanged, sender }: Props) {
  const t = useVisitorWords()
  const canBlock = useIsSupervisor()
  const { session } = view
  // A forged email must not lead an agent to change the real customer's details.
  const field = { session, onSaved: onChanged, isReadOnly: sender === 'failed' }
  // Edits go to the customer's first session, so a linked session shows that one's details.
  const isLinked = customer !== null && customer.session !== session
  const detail = (name: ContactName) => (isLinked ? null : factOf(view, name)) ?? customer?.[name] ?? null
  const knownName = detail('name') ?? detail('email')
  const name = visitorName({ session, name: knownName }, session, t)
  const blockedUntil = view.blocked_until_ms ?? (isLinked ? customer.blocked_until_ms : null)
  return (
    <section>
      <div class="identity">
        <Avatar
          name={knownName ?? session.slice(0, 2)}
          id={detail('email') ?? view.visitor}
          size={40}
          isOnline={isOnline}
        />
        <div class="identity-text">
          <ContactField {...field} field="name" value={detail('name')}>
            <h2 class="truncate" dir="auto">
              {name}
            </h2>
          </ContactField>
          {(['email', 'phone'] as const).map(each => {
            const value = detail(each)
            return (
              <ContactField key={each} {...field} field={each} value={value}>
                <p class="muted truncate" dir="auto" title={value ?? ''}>
                  {sanitizeName(value ?? '')}
                </p>
              </ContactField>
            )
          })}
        </div>
        {corner}
      </div>
      <div class="tags">
        {view.identified || sender === 'verified' ? (
          <span class="tag ok">
            <Icon path={shield} size={14} />
            {t('visitor.verified')}
          </span>
        ) : (
          // An email warns on its own card, and only if it failed the sender check.
          view.channel !== 'email' && (
            <span class="tag">{t(view.link ? 'visitor.unverified' : 'visitor.not_signed_in')}</span>
          )
        )}
        <BlockedTag until={blockedUntil} />
        {tags}
      </div>
      <div class="profile-actions">
        {actions}
        {canBlock && <BlockButton session={session} name={name} until={blockedUntil} onChanged={onChanged} />}
      </div>
    </section>
  )
}
