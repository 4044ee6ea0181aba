/**
 * Strongly consistent operations. Each key has one home node among those listed in the
 * `cache_members` setting, and all nodes agree on which it is. Operations run there one at a time,
 * or they fail. No other node takes over, even if the home node is unreachable.
 *
 * The home node keeps the results of strong operations separate from its other copies, which may
 * come from any node and be stale. After it restarts, a strong read therefore finds nothing rather
 * than an older value (see owned-entries.ts).
 */

import type { FabricHost, SystemFunction } from '../../../cluster/contract/index.ts'
import { comparableNodeUrl, type Env } from '../../../core/base/index.ts'
import { forNodes, ownCall, ownCaller } from '../../../core/rpc/index.ts'
import { errorLine, RawJson, readFrame } from '../../../core/wire/index.ts'
import {
  type CacheRequest,
  type CacheResponse,
  cacheRequest,
  cacheResponse,
  decodeCacheRequest,
} from '../../wire/index.ts'
import { CacheHomeError } from '../errors.ts'
import { cacheKeyOf, keyText } from '../keys.ts'
import { rendezvous } from './rendezvous.ts'

export type Homes = ReturnType<typeof createHomes>

export interface HomesDeps {
  readonly env: Pick<Env, 'clock'>
  readonly nodeId: () => string
  /** The value of the `cache_members` setting. */
  readonly members: readonly string[]
  /** Runs a request against the entries for which this node is the home. */
  perform(request: CacheRequest): Promise<CacheResponse>
  /** Sends a request to another node's {@link Homes.serve}. Rejects if no reply arrives in time. */
  ask(home: string, request: string, members: readonly string[], timeoutMs: number): Promise<string>
}

export function createHomes({ ask, env, members: given, nodeId, perform }: HomesDeps) {
  const { clock } = env
  const members = comparableMembers(given)

  return {
    /**
     * Runs a strong request on the home node of its key, which may be this node. Rejects with
     * `CacheHomeError` if no home node is configured, or if it refused or did not reply. Without a
     * reply, the operation may still have been performed.
     */
    async run(request: CacheRequest): Promise<CacheResponse> {
      if (members.length === 0) {
        throw new CacheHomeError(
          'strong operations need the setting cache_members: the nodes that own the keys, with the same list on all nodes',
        )
      }
      const text = keyText(cacheKeyOf(request.key))
      const home = rendezvous(text, members) as string
      if (home === comparableNodeUrl(nodeId())) return perform(request)
      let answer: string
      try {
        answer = await ask(home, cacheRequest.write(request), members, request.options.timeout_ms)
      } catch (error) {
        const why = errorLine(error)
        throw new CacheHomeError(
          `${home}, which decides about ${text}, did not answer (${why}): whether the operation was done is not known`,
          { cause: error },
        )
      }
      if (!answer.startsWith('{')) throw new CacheHomeError(answer)
      return readFrame(cacheResponse, JSON.parse(answer), answer, clock.wall())
    },

    /**
     * Handles a request from another node, given the request's text and that node's
     * `cache_members`.
     * @returns The text of the response, or the reason why this node refuses the request.
     */
    async serve(text: string, theirs: readonly string[]): Promise<string> {
      const problem = differentMembers(nodeId(), members, theirs)
      if (problem !== undefined) return problem
      const request = decodeCacheRequest(
        JSON.parse(text) as Record<string, unknown>,
        text,
        clock.wall(),
      )
      const home = rendezvous(keyText(cacheKeyOf(request.key)), members)
      if (home !== comparableNodeUrl(nodeId()))
        return `${home} decides about this key, not ${nodeId()}: start both with their addresses as in cache_members`
      return cacheResponse.write(await perform(request))
    },
  }
}

/** Normalizes the `cache_members` setting so that nodes can compare it. */
export function comparableMembers(given: readonly string[]): readonly string[] {
  return [...new Set(given.map(comparableNodeUrl))].sort()
}

/**
 * Returns an error message if two nodes have different `cache_members`, otherwise undefined.
 * @param theirs The members of the requesting node.
 */
export function differentMembers(
  nodeId: string,
  members: readonly string[],
  theirs: readonly string[],
): string | undefined {
  if (theirs.join() === members.join()) return undefined
  const listed = (nodes: readonly string[]): string => nodes.join(', ') || 'none'
  return `cache_members differ: ${nodeId} has ${listed(members)}, and the node that asks has ${listed(theirs)}. Set the same list on all nodes`
}

const HOME_FUNCTION = 'cache_at_home'

/**
 * Returns the RPC function through which other nodes run strong operations on this node.
 * @param isNode Returns whether a connection belongs to another node.
 */
export function homeFunction(
  homes: Pick<Homes, 'serve'>,
  isNode: (connectionId: string) => boolean,
): SystemFunction {
  return {
    name: HOME_FUNCTION,
    run: (request: string, members: readonly string[]) => homes.serve(request, members),
    options: {
      authorize: forNodes(isNode),
      params: { request: 'str', members: 'list' },
      returns: 'str',
      doc: {
        summary: 'For other nodes: a strong operation on an entry that this node decides about.',
      },
    },
  }
}

/** Returns an `ask` function that calls the other node's {@link homeFunction}. */
export function askOverFabric(
  env: Pick<Env, 'clock' | 'random'>,
  clusterId: string,
  fabric: () => Pick<FabricHost, 'callNode' | 'catalog' | 'nodeProblem'> | undefined,
): HomesDeps['ask'] {
  const caller = ownCaller(clusterId)
  return async (home, request, members, timeoutMs) => {
    const joined = fabric()
    const entry = joined?.catalog
      .functionsNamed(HOME_FUNCTION)
      .find(({ node_id }) => comparableNodeUrl(node_id) === home)
    if (joined === undefined || entry === undefined)
      throw new CacheHomeError('it is not in the cluster now, or has no cache')
    const answer = await joined.callNode(
      entry,
      { args: [request, members] },
      ownCall(env, caller, HOME_FUNCTION, timeoutMs),
    )
    const text = answer instanceof RawJson ? answer.parse() : answer
    if (typeof text === 'string') return text
    throw new CacheHomeError(`it answered ${JSON.stringify(text)}`)
  }
}
