import { safeHref } from '../../ui/text.ts'

/** Returns the link for a value that is one HTTPS URL. A user name could disguise the host, so it gives no link. */
export const attributeHref = (value: string) =>
  /^https:\/\/[^\s/?#@]+([/?#]\S*)?$/i.test(value) ? safeHref(value) : null
