import type { AuditRecord, NodeRow } from '../../../core/wire/index.ts'
import type { Audit } from '../../../observe/audit/index.ts'
import { withTakenBack } from '../../../observe/audit/index.ts'
import type { Asking } from '../../host/index.ts'

type Range = { readonly since: number; readonly until: number }

/**
 * The query between nodes for audit records. This is a type and not an interface, because its
 * members are looked up by query name.
 */
export type AuditAnswers = {
  audit(range: Range, askingCluster?: string): Promise<readonly AuditRecord[] | undefined>
}

export interface FabricAuditDeps {
  readonly clusterId: string
  readonly nodeId: string
  readonly audit: Pick<Audit, 'database' | 'list'>
  readonly asking: Asking<AuditAnswers>
  others(isWanted: (row: NodeRow) => boolean): readonly NodeRow[]
}

/** Maximum number of records from one node. */
const RECORDS_MAX = 1_000

export function createFabricAudit({ asking, audit, clusterId, nodeId, others }: FabricAuditDeps) {
  const answers: AuditAnswers = {
    // Nodes of other clusters get no answer: the records name people and their machines.
    audit: async ({ since, until }, askingCluster) =>
      askingCluster === clusterId ? audit.list(since, until, RECORDS_MAX) : undefined,
  }
  return {
    answers,
    async view(since: number, until: number) {
      const asked = others(({ cluster_id }) => cluster_id === clusterId).map(
        ({ node_id }) => node_id,
      )
      const [own, answers, stored] = await Promise.all([
        audit.list(since, until, RECORDS_MAX),
        asking.askAll(asked, 'audit', { since, until }),
        audit.database?.list(since, until, RECORDS_MAX),
      ])
      const answered = new Set([nodeId, ...answers.map((one) => one.nodeId)])
      const live = [...own, ...answers.flatMap(({ answer }) => answer)]
      const known = new Set(live.map(({ id, node_id }) => `${id} ${node_id}`))
      const all = [
        ...live,
        ...(stored ?? []).filter(({ id, node_id }) => !known.has(`${id} ${node_id}`)),
      ]
      // A database that does not answer counts as a node that does not.
      const silent = Number(audit.database !== undefined && stored === undefined)
      const ordered = new Set(all.flatMap(({ id, through }) => (through === null ? id : [])))
      const rows = all
        // An order for another node is recorded on both nodes, so drop the duplicate. In stored
        // records without an action, the two have different ids.
        .filter(
          ({ action, id, through }) =>
            through === null || !(action === undefined ? answered.has(through) : ordered.has(id)),
        )
        .sort((a, b) => b.at - a.at || (a.id < b.id ? 1 : -1))
      return {
        rows: withTakenBack(withoutRepeats(rows)),
        asked: asked.length + 1 + silent,
        answered: answered.size,
      }
    },
  }
}

/**
 * Two replicas can record the success of one erasure under the same id, for example if one freezes
 * just before its write. The earliest record counts, with the details of an operator's action.
 */
function withoutRepeats(newestFirst: readonly AuditRecord[]): AuditRecord[] {
  const successes = Map.groupBy(
    newestFirst.filter(({ outcome }) => outcome === 'done'),
    ({ id }) => id,
  )
  return newestFirst.flatMap((row): AuditRecord[] => {
    const same = successes.get(row.id) ?? []
    if (row.outcome !== 'done' || same.every(({ action }) => action !== undefined)) return [row]
    return row === same.at(-1) ? [Object.assign({}, ...same)] : []
  })
}
