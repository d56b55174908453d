import type { SiteApi } from './site-api.ts'

/** What an export has besides what the customer sent or received. */
export type ExportAddition = 'notes' | 'third_parties'

/** Fetches the ZIP file with a customer's data and files. The node decides what it contains. */
export function fetchCustomerExport(
  api: Pick<SiteApi, 'getFile'>,
  session: string,
  additions: readonly ExportAddition[],
): Promise<Blob> {
  const query = additions.map(name => `${name}=true`).join('&')
  return api.getFile(`customers/${session}/export/zip${query && `?${query}`}`)
}
