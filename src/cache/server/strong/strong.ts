/**
 * Assembles a node's strong operations: where they run, and how other nodes and the local
 * application reach them.
 */

import type { FabricHost, SystemFunction, SystemHost } from '../../../cluster/contract/index.ts'
import type { Env } from '../../../core/base/index.ts'
import type { Settings } from '../../../core/settings/index.ts'
import type { CacheRequest, CacheResponse } from '../../wire/index.ts'
import type { Copies } from '../copies/copies.ts'
import { MemoryCopies } from '../copies/memory-copies.ts'
import { createNodeCopies } from '../copies/node-copies.ts'
import type { Notifications } from '../events/notifications.ts'
import type { Replication } from '../fabric/replication.ts'
import type { Levels } from '../levels.ts'
import { CacheRequests } from '../requests/requests.ts'
import { besideDecided, createHomeLevels, optionsAtHome } from './owned-entries.ts'
import {
  askOverFabric,
  comparableMembers,
  createHomes,
  type Homes,
  homeFunction,
} from './owners.ts'
import { SerializedOperations } from './serialized-operations.ts'
import { withStrongOperations } from './strong-levels.ts'

export interface StrongOperationsDeps {
  readonly env: Env
  readonly settings: Settings
  readonly nodeId: () => string
  readonly copies: Copies
  /** The copies of the entries for which this node is the home. */
  readonly decided: Copies
  readonly levels: Levels
  readonly others: () => Replication | undefined
  /** Returns the fabric, or undefined before the node has started. */
  readonly fabric: () => FabricHost | undefined
}

export interface StrongOperations {
  readonly run: Homes['run']
  /** Runs the operations that are not strong but must still be serialized by one node. */
  readonly decide: SerializedOperations['run']
  /** The RPC functions that other nodes call. */
  readonly functions: readonly SystemFunction[]
  /** The cache levels, extended with strong operations. */
  readonly levels: Levels
}

export function createStrongOperations(deps: StrongOperationsDeps): StrongOperations {
  const { decided, env, fabric, levels, nodeId, settings } = deps
  const { cacheMembers: members, clusterId } = settings
  const requests = new CacheRequests({
    env,
    clusterId,
    copies: decided,
    levels: createHomeLevels(deps),
  })
  const requestsHere = new CacheRequests({ env, clusterId, copies: deps.copies, levels })
  const performHere = (request: CacheRequest): Promise<CacheResponse> =>
    requestsHere.answer(request)
  const performAtHome = (request: CacheRequest): Promise<CacheResponse> =>
    requests.answer({ ...request, options: optionsAtHome(request.options) })
  const deciding = new SerializedOperations({
    env,
    clusterId,
    nodeId,
    members: comparableMembers(members),
    fabric,
    others: deps.others,
    decide: members.length > 0 ? performAtHome : performHere,
  })
  const homes = createHomes({
    env,
    nodeId,
    members,
    perform: performAtHome,
    ask: askOverFabric(env, clusterId, fabric),
  })
  return {
    run: homes.run,
    decide: (request) => deciding.run(request),
    functions: [
      homeFunction(homes, (id) => fabric()?.links.isConnected(id) === true),
      deciding.function,
    ],
    levels: withStrongOperations(levels, env, homes.run),
  }
}

/**
 * The fraction of the cache's memory that is reserved for strong operations when `cache_members` is
 * set.
 */
const DECIDED_SHARE = 1 / 4

/**
 * Creates the node's ordinary copies, and the separate store for the results of strong operations.
 */
export function createHomeCopies(
  host: SystemHost,
  notifications: Notifications,
): { readonly copies: Copies; readonly decided: Copies } {
  const { cacheCapacityMb, cacheMembers } = host.settings
  if (cacheMembers.length === 0) {
    const copies = createNodeCopies(host, 1, notifications)
    // Without `cache_members` there are no strong operations, so no separate store is needed.
    return { copies, decided: copies }
  }
  const decided = new MemoryCopies(host.env, cacheCapacityMb * 2 ** 20 * DECIDED_SHARE)
  return {
    copies: besideDecided(
      createNodeCopies(host, 1 - DECIDED_SHARE, notifications),
      decided,
      host.env.clock,
    ),
    decided,
  }
}
