import { createContext } from 'preact'
import type { HelpTarget } from '../ui/manual.ts'

/** Each section's place in the manual, by section ID. A section that is missing here does not compile. */
export const helpBySection = {
  nodes: { en: 'OPERATIONS.md#monitor-the-cluster' },
  load: { en: 'operate/overload.md' },
  alerts: { en: 'operate/overload.md#send-alerts' },
  trace: { en: 'ADMIN.md#trace-a-message' },
  drills: { en: 'ADMIN.md#run-a-failure-drill' },
  backups: { en: 'operate/backup.md' },
  upgrade: { en: 'operate/upgrade.md' },
  settings: { en: 'ADMIN.md#change-cluster-settings' },
  sites: { en: 'OPERATIONS.md#close-the-demo-site' },
  tokens: { en: 'ADMIN.md#create-and-revoke-tokens' },
  certificates: { en: 'OPERATIONS.md#rotate-certificates' },
  audit: { en: 'operate/audit.md#read-the-log' },
  api: { en: 'ADMIN.md#connect-to-the-admin-api' },
} satisfies Record<string, HelpTarget>

/** The open section's place in the manual. */
export const HelpContext = createContext<HelpTarget | null>(null)
