import { CAPACITY_MAX } from '../../api/people.ts'
import { CHANNELS } from '../../ui/channels.ts'
import { Collapsible, TextField } from '../components/form.tsx'
import { useWords } from '../words.ts'
import type { SeatSettings } from './people-data.ts'

type Limits = SeatSettings['channels']

/** Edits how many of a teammate's conversations may come from each channel. */
export function ChannelLimits(props: { limits: Limits; isOpen: boolean; onChange: (limits: Limits) => void }) {
  const { limits, isOpen, onChange } = props
  const t = useWords()
  return (
    <Collapsible title={t('teammate.channel_limits')} isOpen={isOpen}>
      <div class="two-columns">
        {CHANNELS.map(channel => (
          <TextField
            key={channel}
            label={t(`channel.${channel}`)}
            type="number"
            min={0}
            max={CAPACITY_MAX}
            placeholder={t('teammate.no_limit')}
            value={String(limits.find(each => each.channel === channel)?.capacity ?? '')}
            onText={text => {
              const others = limits.filter(each => each.channel !== channel)
              onChange(text === '' ? others : [...others, { channel, capacity: Number(text) }])
            }}
          />
        ))}
      </div>
    </Collapsible>
  )
}
