/** What erasures need from the node, worker or client in which they run. */
import type { Env } from '../../../core/base/index.ts'
import type { KeyValueStore, Promised } from '../../../core/storage/index.ts'
import type { AuditRecord } from '../../../core/wire/index.ts'
import type { PostgresQueueStore } from '../../storage/index.ts'

export interface ErasureHost {
  /** Whether other processes use the same {@link keys}, and may leave an erasure there. */
  readonly isShared: boolean
  /** Returns where unfinished erasures are kept. */
  keys(): Promised<KeyValueStore>
  /** Returns the name under which the process's own calls are recorded. */
  ownName(): Promise<string>
  audit(attempt: Pick<AuditRecord, 'actor' | 'address' | 'outcome' | 'text'>): Promise<unknown>
  rewriteFiles(): Promise<void>
  leaveLimit(name: string, ticket: string): Promise<unknown>
}

/** Returns the host for a process that has only the database. */
export function databaseErasureHost(
  { clock, random }: Env,
  store: PostgresQueueStore,
  { clusterId, leaveLimit }: { readonly clusterId: string } & Pick<ErasureHost, 'leaveLimit'>,
): ErasureHost {
  const place = { cluster_id: clusterId, node_id: 'mpreg/postgres', through: null }
  return {
    isShared: true,
    keys: () => store.clusterKeys,
    ownName: async () => `database user ${await store.erasure.user()}`,
    audit: (attempt) =>
      store.audit.append({
        ...attempt,
        ...place,
        id: random.ulid(),
        at: clock.wall(),
        subjects: [],
        undo: null,
      }),
    async rewriteFiles() {},
    leaveLimit,
  }
}
