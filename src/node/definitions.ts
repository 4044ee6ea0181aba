/**
 * The systems of every node. To add one, add its definition here; docs/architecture.md shows how.
 * Definitions load no running system, so commands and the documentation read them too.
 */

import type { Coordination } from '../base/index.ts'
import type { SettingsInput } from '../settings/index.ts'
import { autodiscoverySystem } from '../systems/autodiscovery/system.ts'
import type { NodeCache } from '../systems/cache/index.ts'
import { cacheSystem } from '../systems/cache/system.ts'
import type { NodeCommands } from '../systems/commands/index.ts'
import { commandsSystem } from '../systems/commands/system.ts'
import type { SystemDefinition } from '../systems/contract/index.ts'
import { defaultGroupSystem } from '../systems/coordination/default-group/system.ts'
import type { NodeRaft } from '../systems/coordination/index.ts'
import { raftSystem } from '../systems/coordination/system.ts'
import { discoverySystem } from '../systems/discovery/system.ts'
import type { NodeServices } from '../systems/dns/index.ts'
import { dnsSystem } from '../systems/dns/system.ts'
import type { NodeLedger } from '../systems/ledger/index.ts'
import { ledgerSystem } from '../systems/ledger/system.ts'
import type { NodeProposals } from '../systems/proposals/index.ts'
import { proposalsSystem } from '../systems/proposals/system.ts'
import { queueSystem } from '../systems/queue/system.ts'
import type { NodeRecovery } from '../systems/recovery/index.ts'
import { recoverySystem } from '../systems/recovery/system.ts'
import { auditSystem } from './audit/system.ts'
import { hubsSystem } from './hubs/system.ts'
import { machineSystem } from './multiprocess/system.ts'
import { persistenceSystem } from './persistence/system.ts'
import { presenceSystem } from './presence/system.ts'
import type { NodeQueues } from './program/program-queues.ts'
import { silencesSystem } from './silences/system.ts'
import { tokensSystem } from './tokens/system.ts'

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
  machineSystem,
]

/** What programs reach as `node.NAME`. */
export interface NamedSystems {
  /** The queues of this node; undefined unless `enableDefaultQueue` is set. */
  readonly queues: NodeQueues | undefined
  /** The cache of this node; undefined unless `enableDefaultCache` is set. */
  readonly cache: NodeCache | undefined
  /** Services of this node by name, for DNS and for all who ask the fabric. */
  readonly services: NodeServices
  /** Values that the nodes of the cluster vote on; undefined unless `enableProposals` is set. */
  readonly proposals: NodeProposals | undefined
  /**
   * Other clusters that are in trouble, and what is done about them; undefined with
   * `federation_mode = "strict_isolation"`.
   */
  readonly recovery: NodeRecovery | undefined
  /**
   * Locks and settings that all nodes agree on; undefined unless `coordinationMembers` names this
   * node.
   */
  readonly coordination: Coordination | undefined
  /**
   * What this node has on record, for anybody to verify; undefined unless `enableLedger` is set.
   */
  readonly ledger: NodeLedger | undefined
  /**
   * The state of this program on several nodes, also of the Python implementation; undefined unless
   * `raftMembers` is set.
   */
  readonly raft: NodeRaft | undefined
  /** Calls of this program that wait for something, or are read while they run. */
  readonly commands: NodeCommands
}

export type Flag = boolean | null | undefined
export type Urls = string | readonly string[] | null | undefined

/** Settings with the types of the values that a program gives to those that switch a system on. */
export type SettingsWith<Queues, Cache, Ledger, Proposals, Coordination, Raft> = SettingsInput & {
  readonly enableDefaultQueue?: Queues
  readonly enableDefaultCache?: Cache
  readonly enableLedger?: Ledger
  readonly enableProposals?: Proposals
  readonly coordinationMembers?: Coordination
  readonly raftMembers?: Raft
}

/**
 * Which of them a node has for sure: `createNode({ enableDefaultQueue: true })` has `queues`. Where
 * only the running program knows a setting, such as one of its environment, the system may be
 * missing.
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

/** The same by name. */
export type SwitchedOn<Q, C, L, P, M, R> = keyof SystemsWith<Q, C, L, P, M, R> & keyof NamedSystems

export type QueuesOn = { readonly enableDefaultQueue: true }
export type CacheOn = { readonly enableDefaultCache: true }
export type CoordinationOn = { readonly coordinationMembers: string | readonly string[] }

type Has<Name extends keyof NamedSystems, Given, On> = [Given] extends [On]
  ? { readonly [Key in Name]: NonNullable<NamedSystems[Key]> }
  : unknown

/** All but `queues`, to which the node adds the methods of clients. */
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
  commands: commandsSystem,
}

/** What the doctor knows of them. */
export const systemDoctors = definitions.flatMap(({ doctor = [] }) => doctor)
