// Sends the rows of a file in batches. Importing a row twice changes nothing, so a batch can be retried and resumed.
import type { SiteResponse } from '../../api/schemas.ts'
import type { SiteApi } from '../../api/site-api.ts'
import type { AttributeView } from '../../api/types.ts'
import { Observable } from '../../protocol/observable.ts'
import { type Problem, toProblem } from '../visitor/use-action.ts'
import type { ImportRow, Rejection } from './import-rows.ts'
import { withRetry } from './retry.ts'

/** The limits of the API, with room for the JSON around the rows. */
const BATCH_ROWS_MAX = 500
const BATCH_BYTES_MAX = 250 * 1024
const UNKNOWN_SESSION = /^no such session/

export interface ImportState {
  status: 'ready' | 'running' | 'retrying' | 'stopped' | 'done'
  /** The number of rows that the server has imported or rejected. */
  processed: number
  rejected: readonly Rejection[]
  /** The numbers of the imported rows whose phone number another customer has too. */
  sharedPhones: readonly number[]
  /** The error that stopped the import, if any. */
  problem: Problem | null
}

export class Importer extends Observable<ImportState> {
  state: ImportState = { status: 'ready', processed: 0, rejected: [], sharedPhones: [], problem: null }
  #api: Pick<SiteApi, 'write'>
  #rows: readonly ImportRow[]
  #attributes: readonly AttributeView[]
  #canceler = new AbortController()

  /** `attributes` are created before the first row. */
  constructor(api: Pick<SiteApi, 'write'>, rows: readonly ImportRow[], attributes: readonly AttributeView[] = []) {
    super()
    this.#api = api
    this.#rows = rows
    this.#attributes = attributes
  }

  get isRunning(): boolean {
    return this.state.status === 'running' || this.state.status === 'retrying'
  }

  /** Starts or resumes the import. */
  async run(): Promise<void> {
    if (this.isRunning) return
    this.#canceler = new AbortController()
    this.#set({ status: 'running', problem: null })
    try {
      for (const { name, type, title } of this.#attributes) {
        await this.#api.write('PUT', `attributes/visitor/${encodeURIComponent(name)}`, { type, title })
      }
      while (this.state.processed < this.#rows.length) {
        const batch = this.#nextBatch()
        const batchRejections = await this.#import(batch)
        const { processed, rejected } = this.state
        this.#set({
          status: 'running',
          processed: processed + batch.length,
          rejected: batchRejections.length > 0 ? [...rejected, ...batchRejections] : rejected,
        })
      }
      this.#set({ status: 'done' })
    } catch (error) {
      this.#set({ status: 'stopped', problem: this.#canceler.signal.aborted ? null : await toProblem(error) })
    }
  }

  /** Stops after the batch that is being sent. */
  stop(): void {
    this.#canceler.abort()
  }

  #nextBatch(): readonly ImportRow[] {
    const rows = this.#rows.slice(this.state.processed, this.state.processed + BATCH_ROWS_MAX)
    const encoder = new TextEncoder()
    let bytes = 0
    const overflowIndex = rows.findIndex(({ customer }) => {
      bytes += encoder.encode(JSON.stringify(customer)).length + 1
      return bytes > BATCH_BYTES_MAX
    })
    return overflowIndex > 0 ? rows.slice(0, overflowIndex) : rows
  }

  async #import(batch: readonly ImportRow[]): Promise<Rejection[]> {
    const body = { customers: batch.map(({ customer }) => customer) }
    const response = await withRetry(
      () => this.#api.write<SiteResponse<'ImportedCustomers'>>('PUT', 'customers', body),
      this.#canceler.signal,
      () => this.#set({ status: 'retrying' }),
    )
    const shared = response.shared_phones?.map(index => (batch[index] as ImportRow).row)
    if (shared) this.#set({ sharedPhones: [...this.state.sharedPhones, ...shared] })
    const rejected: Rejection[] = []
    // Session IDs in another site's export are unknown here, so those rows are imported without them.
    const withoutSession: ImportRow[] = []
    for (const { index, detail } of response.rejected) {
      const { row, cells, customer } = batch[index] as ImportRow
      const { session, ...details } = customer
      if (!session || !UNKNOWN_SESSION.test(detail)) {
        rejected.push({ row, cells, text: 'import.server_rejected', placeholders: { value: detail } })
      } else if (details.user || details.email || details.phone) withoutSession.push({ row, cells, customer: details })
      else rejected.push({ row, cells, text: 'import.no_session' })
    }
    return withoutSession.length > 0 ? [...rejected, ...(await this.#import(withoutSession))] : rejected
  }

  #set(part: Partial<ImportState>) {
    this.state = { ...this.state, ...part }
    this.notify(() => this.state)
  }
}
