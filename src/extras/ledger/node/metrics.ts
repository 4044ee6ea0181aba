/** Statistics of one node's ledger. */
import { counter, gauge, type MetricSection, metricTable } from '../../../core/telemetry/index.ts'

export interface LedgerSnapshot {
  readonly chain_id: string
  readonly height: number
  readonly transactions: number
  readonly latest_block_hash: string
  readonly public_key: string
  /** The number of transactions from applications that were refused. */
  readonly refused: number
}

const ledger = (snapshot: LedgerSnapshot | undefined) => snapshot

export const ledgerMetrics: readonly MetricSection<LedgerSnapshot | undefined>[] = [
  {
    title: 'Ledger',
    metrics: [
      ...metricTable(gauge, ledger, {
        ledger_height: ['Height of the latest block in the ledger of this node.', 'height'],
      }),
      ...metricTable(counter, ledger, {
        ledger_transactions: ['Transactions in the ledger.', 'transactions'],
        ledger_refusals: ['Transactions that the ledger rejected.', 'refused'],
      }),
    ],
  },
]
