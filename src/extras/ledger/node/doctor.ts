/** The doctor rule for ledgers. It reports a ledger that cannot be written. */
import {
  commands,
  doctorOf,
  type Examination,
  factsOf,
  faults,
  rule,
} from '../../../core/telemetry/index.ts'

export interface LedgerFacts {
  /** The path of the ledger's file, or a description of where else it is kept. */
  readonly place: string
  /** The reason why the latest record could not be stored. */
  readonly error?: string | undefined
}

export interface LedgerNodeFacts {
  /** This is absent if the node keeps no ledger. */
  readonly ledger?: LedgerFacts
}

const { optional, record, text } = factsOf

export const ledgerDoctor = doctorOf(
  record<LedgerNodeFacts>({
    ledger: optional(record<LedgerFacts>({ place: text, error: optional(text) })),
  }),
  [
    rule({
      code: 'ledger_unwritten',
      find: ({ nodes }: Examination<LedgerNodeFacts>) =>
        nodes.flatMap(({ ledger, node_id: node }) =>
          ledger?.error === undefined ? [] : [{ ...ledger, node }],
        ),
      severity: 'critical',
      subject: ({ place }) => place,
      summary: ({ node }) =>
        `Node ${node} cannot write to its ledger: applications get errors, and votes are not counted.`,
      evidence: ({ error, node }) => [`${node}: ${error}`],
      remedy: ({ place }) =>
        `Free some space on the disk of ${place}, and check that the node may write there. The problem ends when the next record is written.`,
      command: ({ place }) => commands.storageBeside(place),
      machine: ({ node }) => node,
      nodes: ({ node }) => [node],
      // Link this finding to the node's storage, so that a full disk is reported as a single fault.
      effects: ({ node }) => [faults.storageFailing(node)],
    }),
  ],
)
