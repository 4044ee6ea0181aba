/**
 * The systems of every node. docs/advanced/systems.md shows how to add one to this list.
 * Importing a definition does not load the running system, so the command line and the
 * documentation use this list too.
 */

import type { NodeCache } from '../../../cache/server/index.ts'
import { cacheSystem } from '../../../cache/server/system.ts'
import { commandsSystem } from '../../../cluster/commands/system.ts'
import type { SystemDefinition } from '../../../cluster/contract/index.ts'
import { persistenceSystem } from '../../../cluster/persistence/system.ts'
import { presenceSystem } from '../../../cluster/presence/system.ts'
import { replicasSystem } from '../../../cluster/replicas/system.ts'
import { tokensSystem } from '../../../cluster/tokens/system.ts'
import type { Users } from '../../../cluster/users/index.ts'
import { usersSystem } from '../../../cluster/users/system.ts'
import { defaultGroupSystem } from '../../../coordination/server/default-group/system.ts'
import type { NodeRaft } from '../../../coordination/server/index.ts'
import { raftSystem } from '../../../coordination/server/system.ts'
import type { Coordination } from '../../../core/base/index.ts'
import type { SettingsInput } from '../../../core/settings/index.ts'
import type { NodeLedger } from '../../../extras/ledger/index.ts'
import { ledgerSystem } from '../../../extras/ledger/system.ts'
import type { NodeProposals } from '../../../extras/proposals/index.ts'
import { proposalsSystem } from '../../../extras/proposals/system.ts'
import type { NodeRecovery } from '../../../extras/recovery/index.ts'
import { recoverySystem } from '../../../extras/recovery/system.ts'
import { autodiscoverySystem } from '../../../federation/autodiscovery/system.ts'
import { discoverySystem } from '../../../federation/discovery/system.ts'
import type { NodeServices } from '../../../federation/dns/index.ts'
import { dnsSystem } from '../../../federation/dns/system.ts'
import { hubsSystem } from '../../../federation/hub-calls/system.ts'
import { queueSystem } from '../../../jobs/server/system.ts'
import { auditSystem } from '../../../observe/audit/system.ts'
import { silencesSystem } from '../../../observe/silences/system.ts'
import { machineSystem } from '../processes/system.ts'
import type { NodeQueues } from './node-queues.ts'

export const definitions: readonly SystemDefinition[] = [
  persistenceSystem,
  auditSystem,
  tokensSystem,
  silencesSystem,
  discoverySystem,
  queueSystem,
  cacheSystem,
  dnsSystem,
  autodiscoverySystem,
  recoverySystem,
  proposalsSystem,
  hubsSystem,
  raftSystem,
  defaultGroupSystem,
  commandsSystem,
  ledgerSystem,
  presenceSystem,
  usersSystem,
  machineSystem,
  replicasSystem,
]

/** The systems that applications access as `node.NAME`. */
export interface NamedSystems {
  /**
   * The queues of this node. It is undefined until `enableDefaultQueue`, `databaseUrl` or a
   * declaration turns them on. `node.anywhere.queues` manages the queues of all nodes.
   */
  readonly queues: NodeQueues | undefined
  /** The cache of this node; undefined unless `enableDefaultCache` is set. */
  readonly cache: NodeCache | undefined
  /** This node's named services, which can be looked up through DNS and through the fabric. */
  readonly services: NodeServices
  /** Values that the nodes of the cluster vote on; undefined unless `enableProposals` is set. */
  readonly proposals: NodeProposals | undefined
  /**
   * Tracks other clusters that are in trouble and the recovery measures taken for them; undefined
   * with `federation_mode = "strict_isolation"`.
   */
  readonly recovery: NodeRecovery | undefined
  /**
   * Locks and settings that all nodes agree on; undefined unless `databaseUrl` is set, or
   * `coordinationMembers` includes this node.
   */
  readonly coordination: Coordination | undefined
  /**
   * This node's ledger, whose records anyone can verify; undefined unless `enableLedger` is set.
   */
  readonly ledger: NodeLedger | undefined
  /**
   * Application state that Raft replicates across several nodes, including nodes of the Python
   * implementation; undefined unless `raftMembers` is set.
   */
  readonly raft: NodeRaft | undefined
  /** Disconnects the application's users, or ends their subscriptions, on all nodes. */
  readonly users: Users
}

export type Flag = boolean | null | undefined
export type Urls = string | readonly string[] | null | undefined

/**
 * Node settings whose type parameters capture the values that an application passes for the
 * settings that enable a system.
 */
export type SettingsWith<Queues, Cache, Ledger, Proposals, Coordination, Raft> = SettingsInput & {
  readonly enableDefaultQueue?: Queues
  readonly enableDefaultCache?: Cache
  readonly enableLedger?: Ledger
  readonly enableProposals?: Proposals
  readonly coordinationMembers?: Coordination
  readonly raftMembers?: Raft
}

/**
 * The systems that a node is guaranteed to have. For example, `createNode({ enableDefaultQueue:
 * true })` has `queues`. If a setting is known only at run time, such as one from the environment,
 * the system may be undefined.
 */
export type SystemsWith<Queues, Cache, Ledger, Proposals, Coordination, Raft> = Has<
  'queues',
  Queues,
  true
> &
  Has<'cache', Cache, true> &
  Has<'ledger', Ledger, true> &
  Has<'proposals', Proposals, true> &
  Has<'coordination', Coordination, string | readonly string[]> &
  Has<'raft', Raft, string | readonly string[]>

/** The names of the systems in `SystemsWith`. */
export type SwitchedOn<Q, C, L, P, M, R> = keyof SystemsWith<Q, C, L, P, M, R> & keyof NamedSystems

export type QueuesOn = { readonly enableDefaultQueue: true }
export type CacheOn = { readonly enableDefaultCache: true }
export type CoordinationOn = { readonly coordinationMembers: string | readonly string[] }

type Has<Name extends keyof NamedSystems, Given, On> = [Given] extends [On]
  ? { readonly [Key in Name]: NonNullable<NamedSystems[Key]> }
  : unknown

/** All named systems except `queues`, which the node extends with the client's methods. */
export const namedSystems: {
  readonly [Name in Exclude<keyof NamedSystems, 'queues'>]: SystemDefinition<
    NonNullable<NamedSystems[Name]>
  >
} = {
  cache: cacheSystem,
  services: dnsSystem,
  recovery: recoverySystem,
  proposals: proposalsSystem,
  coordination: raftSystem,
  ledger: ledgerSystem,
  raft: defaultGroupSystem,
  users: usersSystem,
}

/** The doctor rules of all systems. */
export const systemDoctors = definitions.flatMap(({ doctor = [] }) => doctor)
