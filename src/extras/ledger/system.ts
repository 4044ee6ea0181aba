/** The definition of the ledger as a node system. */
import type { SystemDefinition } from '../../cluster/contract/index.ts'
import { ledgerDoctor } from './node/doctor.ts'
import { type LedgerSnapshot, ledgerMetrics } from './node/metrics.ts'
import type { NodeLedger } from './node/node-ledger.ts'
import { ledgerPage } from './node/page.ts'

export const ledgerSystem: SystemDefinition<NodeLedger, LedgerSnapshot | undefined> = {
  name: 'ledger',
  settings: 'ledger',
  logScopes: {
    'fabric.blockchain': {
      component: 'the ledger: blocks, votes, and the queues it records',
      aliases: ['fabric.blockchain_message_federation'],
    },
  },
  capability: 'ledger',
  // Each node has its own chain, so these calls are not forwarded.
  functions: {
    ledger_blocks: 'where_it_arrives',
    ledger_status: 'where_it_arrives',
    ledger_submit: 'where_it_arrives',
  },
  whereNone: 'start a node with --enable-ledger, or set enable_ledger',
  metrics: ledgerMetrics,
  page: ledgerPage,
  doctor: ledgerDoctor,
  explains: [
    {
      kind: 'block',
      subject: 'block',
      summary: 'What a block of the ledger contains, who signed it, and whether it was changed.',
    },
  ],
  isOn: ({ enableLedger }) => enableLedger,
  load: async () => (await import('./node/running-ledger.ts')).createRunningLedger,
}
