// The parts of the list that only some views or agents have.
export { InstallHint } from '../install-hint.tsx'
export { PasswordLinkNotice } from '../password-link-notice.tsx'
export { FilterBar } from './filter-bar.tsx'
export { OutOfOfficeBanner } from './out-of-office-banner.tsx'
export { SlaWarning } from './sla-warning.tsx'
export { ViewTabs } from './view-tabs.tsx'
