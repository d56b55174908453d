// Follows the guides of docs/guides on real nodes, and saves their screenshots to docs/images.
import { execFileSync } from 'node:child_process'
import { beforeAll, describe, test } from 'vitest'
import { SmtpServer } from '../e2e/smtp.ts'
import { workAsAgent } from './agent.ts'
import { setUpBot } from './bots.ts'
import { answerFirstMessage, killNode } from './getting-started.ts'
import { Studio } from './studio.ts'
import { setBusinessHours, setUpTeam, supervise } from './team-lead.ts'
import { workOnTicket } from './tickets.ts'

/** The fonts of fonts.conf, and their Debian packages. */
const FONTS = { Roboto: 'fonts-roboto-unhinted', 'Noto Sans CJK SC': 'fonts-noto-cjk' }

beforeAll(() => {
  for (const [font, debianPackage] of Object.entries(FONTS)) {
    if (execFileSync('fc-list', [font]).length === 0)
      throw new Error(`The font ${font} is missing. On Debian, run: sudo apt-get install ${debianPackage}`)
  }
})

describe.each(['en', 'zh-CN'] as const)('%s', language => {
  test('one node', () =>
    Studio.run(language, 1, async studio => {
      const owner = await answerFirstMessage(studio)
      await studio.turnOffBots(owner)
      const agent = await setUpTeam(studio, owner)
      await workAsAgent(studio, owner, agent)
      await supervise(studio, owner)
      // Last, because no conversations are assigned outside business hours.
      await setBusinessHours(studio, owner)
    }))

  test('tickets', async ({ onTestFinished }) => {
    const smtp = new SmtpServer()
    onTestFinished(() => smtp.stop())
    await Studio.run(language, 1, studio => workOnTicket(studio, smtp), await smtp.start())
  })

  test('bots', () => Studio.run(language, 1, setUpBot))

  test('three nodes', () => Studio.run(language, 3, killNode))
})
