/**
 * What a leaf leaves to its hubs: functions that no node of its cluster has, publications for other
 * clusters, and questions about all clusters. If the first hub finds no way for a call, the second
 * one is asked: the hubs may be split from each other.
 */

import type { Env } from '../../base/index.ts'
import { createUnwantedTopics, type Hubs } from '../../fabric/index.ts'
import {
  type Call,
  type CallNode,
  type Forwarder,
  type NotFoundExplanation,
  ownCall,
  ownCaller,
  type RemoteFunction,
  type Selector,
} from '../../rpc/index.ts'
import type { Frame } from '../../wire/index.ts'
import {
  type FunctionEntry,
  RawJson,
  RPC_CODES,
  RpcError,
  readHubNotice,
  remoteFailure,
} from '../../wire/index.ts'

export interface HubCallsDeps {
  readonly env: Env
  readonly clusterId: string
  readonly hubs: Pick<Hubs, 'linkedHubsReceived' | 'publicationHubs' | 'uplinks'>
  clusterOf(nodeId: string): string | undefined
  readonly calls: Pick<Forwarder, 'functionAt'>
  readonly callNode: CallNode
  /** A known node that has the function. */
  next(selector: Selector): FunctionEntry | undefined
  /** Resolves when this node knows what linked ones have announced; undefined: there are none. */
  level(): Promise<void> | undefined
}

export type HubCalls = ReturnType<typeof createHubCalls>

/** How long one hub has to answer a question, ms. */
const PATIENCE_MS = 2_000

export function createHubCalls(deps: HubCallsDeps) {
  const { clusterId, env, hubs } = deps
  const log = env.log.scope('fabric.hub_hierarchy')
  const unwanted = createUnwantedTopics(env.clock)

  /** Any function of a hub: which one, and where it runs, is up to the hub. */
  function entryAt(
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
      advertised_at: env.clock.wall(),
      ttl_seconds: 0,
    }
  }

  return {
    /** A function as hubs find it; undefined: no hub is linked, or it has to be in this cluster. */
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
              .functionAt(entryAt(hub, selector), true)
              .call(cmd, args, kwargs, call)
            const failure = wayFailure(answer, cmd.fun)
            if (log.debugOn)
              log.debug(`call handed to hub fun=${fun} hub=${hub} outcome=${failure ?? 'answered'}`)
            if (failure === undefined) return answer
          }
          // A node of this cluster may have announced it a moment ago.
          await deps.level()
          const found = deps.next(selector)
          if (found !== undefined) return deps.calls.functionAt(found).call(cmd, args, kwargs, call)
          if (wayFailure(answer, cmd.fun) !== NOT_FOUND) return answer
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
     * Has a hub answer a question that nodes answer for themselves, such as `catalog_query`: it
     * knows all clusters.
     * @returns undefined when no hub answers
     */
    async ask(fun: string, request: Readonly<Record<string, unknown>>, parent?: Call) {
      for (const hub of hubs.uplinks()) {
        const cluster = deps.clusterOf(hub) ?? ''
        const target = entryAt(hub, { ...ANY_VERSION, fun, targetCluster: cluster })
        const call = parent ?? ownCall(env, ownCaller(clusterId), fun, PATIENCE_MS)
        const answer = await deps
          .callNode(target, { args: [request] }, call, PATIENCE_MS)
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
     * The hubs that get a publication; empty: none is linked, or nobody in other clusters wants the
     * topic.
     */
    hubsFor(topic: string) {
      const all = hubs.publicationHubs()
      // Hubs that are split from each other do not know what the others' clusters want.
      return all.length === 1 && unwanted.has(topic) ? NO_HUBS : all
    },
    /** Handles what hubs say to their leaves. */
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
 * Why a call could not be placed; undefined: it was, or the rules of a node forbid it. Such a call
 * has not run anywhere.
 */
function wayFailure(answer: unknown, fun: string): string | undefined {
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
