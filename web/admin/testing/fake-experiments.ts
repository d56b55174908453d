// A fake experiment and its report, by API path.
import type { Experiment, Report } from '../experiments/experiment.ts'

const defaults = { bot: null, skip_bots: false, team: null, greeting: {} }

const experiment: Experiment = {
  name: 'greeting',
  on: true,
  when: [],
  goal: 'purchase',
  started_ms: Date.now() - 7 * 86_400_000,
  variants: [
    { ...defaults, name: 'control', percent: 80 },
    { ...defaults, name: 'advice', percent: 20, greeting: { en: 'Need help choosing?', 'zh-CN': '需要帮您挑选吗？' } },
  ],
}

const estimate = (value: number, margin: number, count: number) => ({
  value,
  low: value - margin,
  high: value + margin,
  count,
  difference: null,
  approximate: false,
})
const unmeasured = { resolved_by_bot: null, handed_off: null, rating: null, resolution_ms: null }

const report: Report = {
  partial: false,
  verdict: 'difference',
  summary: '',
  variants: [
    {
      name: 'control',
      percent: 80,
      visitors: 3200,
      metrics: {
        ...unmeasured,
        converted: estimate(0.061, 0.008, 3200),
        chatted: estimate(0.31, 0.016, 3200),
        rating: estimate(4.4, 0.3, 32),
        first_response_ms: estimate(72_000, 6000, 940),
      },
    },
    {
      name: 'advice',
      percent: 20,
      visitors: 800,
      metrics: {
        ...unmeasured,
        converted: estimate(0.072, 0.018, 800),
        chatted: { ...estimate(0.42, 0.034, 800), difference: 'higher' },
        first_response_ms: estimate(75_000, 11_000, 320),
      },
    },
  ],
}

export const experimentResources = { experiments: { experiments: [experiment] }, 'experiments/greeting/report': report }
