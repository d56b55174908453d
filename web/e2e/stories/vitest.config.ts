// Configures the stories that are not in CI. Each has its own make target.
import { defineConfig } from 'vitest/config'
import shared from '../vitest.config.ts'

export default defineConfig({
  ...shared,
  test: { ...shared.test, include: ['e2e/stories/*.story.ts'], globalSetup: [] },
})
