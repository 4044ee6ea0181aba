/** The doctor's rule for the audit log. It reports a node that cannot write its records. */
import type { FactsOf } from '../../core/telemetry/index.ts'
import {
  commands,
  doctorOf,
  type Examination,
  factsOf,
  faults,
  rule,
} from '../../core/telemetry/index.ts'

const { optional, orNull, record, text } = factsOf

const facts = record({
  audit: optional(record({ path: orNull(text), error: optional(text) })),
})
export type AuditNodeFacts = FactsOf<typeof facts>

export const auditDoctor = doctorOf(facts, [
  rule({
    code: 'audit_unwritten',
    find: ({ nodes }: Examination<AuditNodeFacts>) =>
      nodes.flatMap(({ audit: { error, path = null } = {}, node_id: node }) =>
        error === undefined || path === null ? [] : [{ error, node, path }],
      ),
    severity: 'warning',
    subject: ({ path }) => path,
    summary: ({ node }) => `Node ${node} cannot write its audit log.`,
    evidence: ({ error, node, path }) => [`${node}: ${path}: ${error}`],
    remedy: ({ path }) =>
      `Let the node write to ${path}, and free space on its disk. Until then its log has the records.`,
    command: ({ path }) => commands.storageBeside(path),
    machine: ({ node }) => node,
    nodes: ({ node }) => [node],
    // A full disk should be reported as one fault, so this finding shares the storage effect.
    effects: ({ node }) => [faults.storageFailing(node)],
  }),
])
