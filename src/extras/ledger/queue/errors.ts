import { MpregError } from '../../../core/wire/index.ts'

/** A ledger-backed queue refused a message, a route or a decision. */
export class LedgerQueueError extends MpregError {
  override readonly name = 'LedgerQueueError'
  readonly code = 'refused_by_ledger_queue'
}
