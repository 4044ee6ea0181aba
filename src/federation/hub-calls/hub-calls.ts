/**
 * The work that a leaf delegates to its hubs: calls of functions that no node in its cluster has,
 * publications for other clusters, and queries about all clusters. If the first hub finds no route
 * for a call, the second is tried, because the hubs may be partitioned from each other.
 */

import type { Env } from '../../core/base/index.ts'
import {
  type Call,
  type CallNode,
  type Forwarder,
  type NotFoundExplanation,
  ownCall,
  ownCaller,
  type RemoteFunction,
  type Selector,
} from '../../core/rpc/index.ts'
import type { Frame } from '../../core/wire/index.ts'
import {
  type FunctionEntry,
  RawJson,
  RPC_CODES,
  RpcError,
  readHubNotice,
  remoteFailure,
} from '../../core/wire/index.ts'
import { createUnwantedTopics, type Hubs } from '../hubs/index.ts'

export interface HubCallsDeps {
  readonly env: Env
  readonly clusterId: string
  readonly hubs: Pick<Hubs, 'linkedHubsReceived' | 'publicationHubs' | 'uplinks'>
  clusterOf(nodeId: string): string | undefined
  readonly calls: Pick<Forwarder, 'functionAt'>
  readonly callNode: CallNode
  /** Returns a known node that has the function. */
  next(selector: Selector): FunctionEntry | undefined
  /**
   * Resolves when this node has caught up with the announcements of linked nodes. Returns undefined
   * if there is nothing to wait for.
   */
  level(): Promise<void> | undefined
}

export type HubCalls = ReturnType<typeof createHubCalls>

/** How long each hub has to answer a query. */
const QUERY_TIMEOUT_MS = 2_000

export function createHubCalls(deps: HubCallsDeps) {
  const { clusterId, env, hubs } = deps
  const log = env.log.scope('fabric.hub_hierarchy')
  const unwanted = createUnwantedTopics(env.clock)

  return {
    /**
     * Returns a function that is called through the hubs. Returns undefined if no hub is linked, or
     * if the call must run in this cluster.
     */
    find(selector: Selector, explain: () => NotFoundExplanation): RemoteFunction | undefined {
      const { fun, targetCluster } = selector
      const [first] = hubs.uplinks()
      if (first === undefined || targetCluster === clusterId) return undefined
      return {
        remote: true,
        name: fun,
        versionText: '',
        clusterId: deps.clusterOf(first) ?? '',
        async call(cmd, args, kwargs, call) {
          let answer: unknown
          for (const hub of hubs.uplinks()) {
            answer = await deps.calls
              .functionAt(entryAt(deps, hub, selector), true)
              .call(cmd, args, kwargs, call)
            const failure = routingFailure(answer, cmd.fun)
            if (log.debugOn)
              log.debug(`call handed to hub fun=${fun} hub=${hub} outcome=${failure ?? 'answered'}`)
            if (failure === undefined) return answer
          }
          // A node of this cluster may have announced the function a moment ago.
          await deps.level()
          const found = deps.next(selector)
          if (found !== undefined) return deps.calls.functionAt(found).call(cmd, args, kwargs, call)
          if (routingFailure(answer, cmd.fun) !== NOT_FOUND) return answer
          const details = `Command not found: ${fun}`
          throw new RpcError({
            code: RPC_CODES.commandNotFound,
            message: 'Command not found',
            details,
            explanation: explain(),
          })
        },
      }
    },

    /**
     * Sends a query that nodes normally answer locally, such as `catalog_query`, to a hub, which
     * knows all clusters.
     * @returns The answer, or undefined if no hub answers.
     */
    async ask(fun: string, request: Readonly<Record<string, unknown>>, parent?: Call) {
      for (const hub of hubs.uplinks()) {
        const cluster = deps.clusterOf(hub) ?? ''
        const target = entryAt(deps, hub, { ...ANY_VERSION, fun, targetCluster: cluster })
        const call = parent ?? ownCall(env, ownCaller(clusterId), fun, QUERY_TIMEOUT_MS)
        const answer = await deps
          .callNode(target, { args: [request] }, call, QUERY_TIMEOUT_MS)
          .catch(() => undefined)
        const isAnswer =
          answer !== undefined &&
          remoteFailure(answer instanceof RawJson ? answer.parse() : answer) === undefined
        if (log.debugOn)
          log.debug(
            `question asked fun=${fun} hub=${hub} outcome=${isAnswer ? 'answered' : 'no_answer'}`,
          )
        if (isAnswer) return answer
      }
      return undefined
    },

    /**
     * Returns the hubs that get a publication. The list is empty if no hub is linked, or if no
     * other cluster subscribes to the topic.
     * @param isRouted Whether a queue is known to want the topic, which a hub may have denied a
     *   moment ago.
     */
    hubsFor(topic: string, isRouted = false) {
      const all = hubs.publicationHubs()
      // Hubs that are partitioned from each other do not know the subscriptions of each other's
      // clusters, so an unwanted topic is skipped only when there is a single hub to send to.
      return all.length === 1 && !isRouted && unwanted.has(topic) ? NO_HUBS : all
    },
    /** Handles the notices that hubs send to their leaves. */
    receive(from: string, { payload }: Frame) {
      const notice = readHubNotice(payload)
      if (notice?.kind === 'linked') hubs.linkedHubsReceived(from, notice.hubs)
      else if (notice !== undefined && hubs.uplinks().includes(from)) unwanted.note(notice.topic)
    },
  }
}

const ANY_VERSION = { functionId: null, constraint: null, constraintText: null, resources: [] }
const NO_HUBS: readonly string[] = []
const NOT_FOUND = 'fabric_route_not_found'

/**
 * Returns the error code if a call could not be routed, in which case it has not run anywhere.
 * Returns undefined if the call was routed, or if a node's rules refused it.
 */
function routingFailure(answer: unknown, fun: string): string | undefined {
  if (!(answer instanceof RawJson) || !answer.text.startsWith('{"error":"fabric_')) return undefined
  const {
    command = fun,
    error,
    error_type,
    refused_by,
  } = answer.parse() as {
    readonly error: string
    readonly command?: unknown
    readonly error_type?: unknown
    readonly refused_by?: unknown
  }
  // The function ran, and threw or returned the failure of another call.
  if (error_type !== undefined || command !== fun) return undefined
  return refused_by === undefined && (error === NOT_FOUND || error === 'fabric_forward_failed')
    ? error
    : undefined
}

/**
 * Builds a catalog entry that points at a hub. The hub decides which matching function is called
 * and where it runs.
 */
function entryAt(
  deps: HubCallsDeps,
  hub: string,
  { constraintText, fun, functionId, resources }: Selector,
): FunctionEntry {
  return {
    identity: { name: fun, function_id: functionId ?? '', version: constraintText ?? '' },
    resources: [...resources],
    node_id: hub,
    cluster_id: deps.clusterOf(hub) ?? '',
    scope: 'global',
    tags: [],
    advertised_at: deps.env.clock.wall(),
    ttl_seconds: 0,
  }
}
