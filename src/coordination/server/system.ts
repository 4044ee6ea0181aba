/**
 * Defines the system that provides locks, leader election and shared settings. Start reading at
 * raft/member.ts for Raft, and at requests/leader-service.ts for what the leader does for
 * applications. With `database_url`, database/database-requests.ts takes the place of both.
 */

import type { SystemDefinition } from '../../cluster/contract/index.ts'
import type { Coordination } from '../../core/base/index.ts'
import { raftDoctor } from './doctor.ts'
import { coordinationChanges } from './functions/changes.ts'
import { COORDINATION_FUNCTIONS } from './functions/function-names.ts'
import { type RaftSnapshot, raftMetrics } from './metrics.ts'
import { coordinationPage } from './page.ts'

type Create = NonNullable<(typeof raftSystem)['create']>

/** The implementations that nodes of this process have needed. The nodes may differ in that. */
const loaded: { onRaft?: Create; inDatabase?: Create } = {}

export const raftSystem: SystemDefinition<Coordination, RaftSnapshot | undefined> = {
  name: 'coordination',
  settings: 'raft',
  logScopes: {
    'raft.impl': {
      component: 'Raft groups: leaders, terms, ended leases',
      aliases: ['datastructures.production_raft_implementation', 'datastructures.leader_election'],
    },
    'raft.rpc': {
      component: 'messages between members of Raft groups',
      aliases: ['datastructures.production_raft_rpcs', 'fabric.raft_transport'],
    },
    'raft.storage': {
      component: 'stored Raft logs: loading, and compaction by snapshots',
      aliases: ['datastructures.raft_storage_adapters'],
    },
    'raft.tasks': {
      component: 'start and end of lock leases',
      aliases: ['datastructures.raft_task_manager'],
    },
  },
  capability: 'coordination',
  functions: COORDINATION_FUNCTIONS,
  changes: coordinationChanges,
  includedRights: { lock_acquire: ['lock_release', 'lock_renew'] },
  whereNone: 'list the members in coordination_members, on each of them, or set database_url',
  waitingFunctions: ['lock_acquire', 'kv_watch'],
  metrics: raftMetrics,
  explains: [
    {
      kind: 'lock',
      subject: 'lock',
      summary: 'Who holds a lock, and who waits for it.',
      isOfCluster: true,
    },
    {
      kind: 'leader',
      subject: 'group',
      summary: 'Which member leads the coordination group, since when, and who led before.',
      isOfCluster: true,
    },
  ],
  page: coordinationPage,
  doctor: raftDoctor,
  isOn: ({ coordinationMembers, databaseUrl }) =>
    coordinationMembers.length > 0 || databaseUrl !== null,
  async load(settings) {
    // Without settings, the code must serve any node.
    if (settings === undefined || settings.databaseUrl === null)
      loaded.onRaft = (await import('./running-coordination.ts')).createRunningCoordination
    if (settings?.databaseUrl !== null)
      loaded.inDatabase = (
        await import('./database/database-coordination.ts')
      ).createDatabaseCoordination
    return (host) =>
      (loaded[host.settings.databaseUrl === null ? 'onRaft' : 'inDatabase'] as Create)(host)
  },
}
