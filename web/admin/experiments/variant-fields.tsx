import { isTaken, titleOf } from '../bots/bot.ts'
import type { Bots } from '../bots/types.ts'
import { SelectField, TextField } from '../components/form.tsx'
import { removeAt, replaceAt } from '../list.ts'
import type { Desk } from '../people/people-data.ts'
import { useResource } from '../site/use-site.ts'
import { controlPercent, type ExperimentDraft, type VariantDraft } from './experiment.ts'
import { useExperimentWords } from './words.ts'

/** Conversations get the label `experiment:variant`. */
const LABEL_BYTES_MAX = 64
/** No bot can have this name. */
const NO_BOT = '(none)'

interface Props {
  draft: ExperimentDraft
  variant: VariantDraft
  language: string
  onChange: (variants: VariantDraft[]) => void
}

export function VariantFields({ draft: { name, variants }, variant, language, onChange }: Props) {
  const t = useExperimentWords()
  const index = variants.indexOf(variant)
  const isControl = index === 0
  const change = (part: Partial<VariantDraft>) => onChange(replaceAt(variants, index, { ...variant, ...part }))
  const taken = variants.slice(0, index).map(each => each.name)
  const remainingPercent = controlPercent(variants)
  return (
    <fieldset class="variant">
      <legend class="label">{isControl ? t('experiment.control') : t('experiment.variant', { n: index })}</legend>
      <div class="two-columns">
        <TextField
          label={t('common.name')}
          error={isTaken(variant.name, taken) ? t('common.name_taken') : undefined}
          required
          maxBytes={LABEL_BYTES_MAX - `${name}:`.length}
          disabled={variant.isSaved}
          value={variant.name}
          onText={name => change({ name })}
        />
        <TextField
          label={t('experiment.percent')}
          hint={isControl && t('experiment.control_share_hint')}
          error={!isControl && remainingPercent < 0 ? t('experiment.shares_over_limit') : undefined}
          type="number"
          required
          min={0}
          max={100}
          disabled={isControl}
          value={isControl ? String(Math.max(remainingPercent, 0)) : variant.percent}
          onText={percent => change({ percent })}
        />
      </div>
      <RoutingFields variant={variant} change={change} />
      <TextField
        label={t('appearance.greeting')}
        placeholder={t('experiment.default')}
        maxBytes={500}
        lang={language}
        value={variant.greeting[language] ?? ''}
        onText={text => change({ greeting: { ...variant.greeting, [language]: text } })}
      />
      {!isControl && variants.length > 2 && (
        <button type="button" class="btn ghost small align-start" onClick={() => onChange(removeAt(variants, index))}>
          {t('action.remove_named', { name: variant.name })}
        </button>
      )}
    </fieldset>
  )
}

function RoutingFields({ variant, change }: { variant: VariantDraft; change: (part: Partial<VariantDraft>) => void }) {
  const t = useExperimentWords()
  const bots = useResource<Bots>('bots').value?.bots ?? []
  const teams = useResource<Desk>('desk').value?.teams ?? []
  const defaultOption = ['', t('experiment.default')] as const
  return (
    <div class="two-columns">
      <SelectField
        label={t('bot_test.bot')}
        value={variant.skip_bots ? NO_BOT : (variant.bot ?? '')}
        options={[
          defaultOption,
          [NO_BOT, t('experiment.no_bot')],
          ...bots.map(bot => [bot.name, titleOf(bot)] as const),
        ]}
        onPick={bot => change({ skip_bots: bot === NO_BOT, bot: bot && bot !== NO_BOT ? bot : null })}
      />
      <SelectField
        label={t('reports.team')}
        value={variant.team ?? ''}
        options={[defaultOption, ...teams.map(({ team, name }) => [team, name] as const)]}
        onPick={team => change({ team: team || null })}
      />
    </div>
  )
}
