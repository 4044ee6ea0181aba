/**
 * Lists of records that nodes store and exchange, such as revocations and silences.
 */

export { RecordExchange } from './record-exchange.ts'
export { NotStoredError, RetriedWrites } from './retried-writes.ts'
