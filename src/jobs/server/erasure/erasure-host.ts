/** What erasures need from the node, worker or client in which they run. */
import type { Cancel, Env } from '../../../core/base/index.ts'
import type { KeyValueStore, Promised } from '../../../core/storage/index.ts'
import type { AuditRecord } from '../../../core/wire/index.ts'
import type { PostgresQueueStore } from '../../storage/index.ts'
import type { Tags } from '../../wire/index.ts'
import { MISSING_MS_MAX } from '../jobs/job-dependencies.ts'
import type { EvidenceRequest } from './evidence-erasure.ts'
import { requestEvidenceErasure } from './evidence-requests.ts'
import type { ForeignQueue } from './foreign-work.ts'

const RECORDS_SEARCHED = 1_000

export interface ErasureHost {
  /** Whether other processes use the same {@link keys}, and may leave an erasure there. */
  readonly isShared: boolean
  readonly isNode: boolean
  /** Returns whether a node may reach queues that this process cannot see. */
  mayMissQueues(): Promise<boolean>
  /** Returns where unfinished erasures are kept. */
  keys(): Promised<KeyValueStore>
  /** Returns the name under which the process's own calls are recorded. */
  ownName(): Promise<string>
  audit(
    attempt: Pick<AuditRecord, 'actor' | 'address' | 'id' | 'outcome' | 'text'>,
  ): Promise<unknown>
  /**
   * Returns whether the audit log has stored a success under this id since then, in Unix seconds.
   */
  isAudited(id: string, since: number): Promise<boolean>
  rewriteFiles(): Promise<void>
  /** Resolves with whether there was anything to erase, and rejects if some of it is left. */
  eraseEvidence(request: EvidenceRequest): Promise<boolean>
  /** Only a node can ask other nodes and clusters. Its methods reject if they get no answer. */
  readonly fabric?: {
    /** Returns what the cluster's other nodes have noted in storages of their own. */
    foreignQueues(tags: Tags): Promise<ForeignQueue[]>
    holds(queue: ForeignQueue, tags: Tags): Promise<boolean>
  }
  /** Begins to erase evidence for the processes that have only the database. */
  followRequests?(): Cancel | undefined
  leaveLimit(name: string, ticket: string): Promise<unknown>
}

/** Returns the host for a process that has only the database. */
export function databaseErasureHost(
  env: Env,
  store: PostgresQueueStore,
  { clusterId, leaveLimit }: { readonly clusterId: string } & Pick<ErasureHost, 'leaveLimit'>,
): ErasureHost {
  const place = { cluster_id: clusterId, node_id: 'mpreg/postgres', through: null }
  return {
    isShared: true,
    isNode: false,
    mayMissQueues: async () => (await store.withoutNodesForMs()) < MISSING_MS_MAX,
    keys: () => store.clusterKeys,
    ownName: async () => `database user ${await store.erasure.user()}`,
    audit: (attempt) =>
      store.audit.append({
        ...attempt,
        ...place,
        at: env.clock.wall(),
        subjects: [],
        undo: null,
      }),
    async isAudited(id, since) {
      const records = await store.audit.list(since, Number.POSITIVE_INFINITY, RECORDS_SEARCHED)
      return records.some((one) => one.id === id && one.outcome === 'done')
    },
    async rewriteFiles() {},
    eraseEvidence: (request) => requestEvidenceErasure(env, store, request),
    leaveLimit,
  }
}
