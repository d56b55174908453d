import { expect, it, onTestFinished, vi } from 'vitest'
import { fileName } from './ending.tsx'

it("a transcript is named with the visitor's date", () => {
  vi.stubEnv('TZ', 'Asia/Shanghai')
  vi.setSystemTime('2027-01-08T19:55:00Z')
  onTestFinished(() => void vi.unstubAllEnvs().useRealTimers())
  const t = (() => 'Chat') as unknown as Parameters<typeof fileName>[0]
  expect(fileName(t)).toBe('Chat 2027-01-09.html')
})
