/**
 * Strong operations. Each key has one home among the nodes that the setting `cache_members` lists,
 * the same for all. Operations run there one after another, or they fail: nobody else decides,
 * whoever can be reached.
 *
 * The home keeps what it decided about apart from its other copies, which may come from anywhere
 * and be old. So after its restart a strong read finds nothing rather than an older value
 * (owned-entries.ts).
 */
import { comparableNodeUrl, type Env } from '../../../base/index.ts'
import { forNodes, ownCall, ownCaller } from '../../../rpc/index.ts'
import {
  type CacheRequest,
  type CacheResponse,
  cacheRequest,
  cacheResponse,
  decodeCacheRequest,
  errorLine,
  RawJson,
  readFrame,
} from '../../../wire/index.ts'
import type { FabricHost, SystemFunction } from '../../contract/index.ts'
import { CacheHomeError } from '../errors.ts'
import { cacheKeyOf, keyText } from '../keys.ts'
import { rendezvous } from './rendezvous.ts'

export type Homes = ReturnType<typeof createHomes>

export interface HomesDeps {
  readonly env: Pick<Env, 'clock'>
  readonly nodeId: () => string
  /** As the setting has them. */
  readonly members: readonly string[]
  /** Runs a request on what this node decided about. */
  perform(request: CacheRequest): Promise<CacheResponse>
  /** Has another node {@link Homes.serve} a request. Rejects when no answer comes in time. */
  ask(home: string, request: string, members: readonly string[], timeoutMs: number): Promise<string>
}

export function createHomes({ ask, env, members: given, nodeId, perform }: HomesDeps) {
  const { clock } = env
  const members = comparableMembers(given)

  return {
    /**
     * Runs a strong request at the home of its key, here or there.
     * @throws CacheHomeError (by way of the promise): there is no home, or it did not answer; then
     *   the operation may have been done
     */
    async run(request: CacheRequest): Promise<CacheResponse> {
      if (members.length === 0) {
        throw new CacheHomeError(
          'strong operations need the setting cache_members: the nodes that decide about keys, the same list on all nodes',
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
     * What another node sent: the text of a request, and its members.
     * @returns the text of the response, or why this node refuses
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

/** The setting `cache_members` in the form in which nodes compare it. */
export function comparableMembers(given: readonly string[]): readonly string[] {
  return [...new Set(given.map(comparableNodeUrl))].sort()
}

/**
 * Why two nodes can not decide together; undefined: they can.
 * @param theirs of the node that asks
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

export const HOME_FUNCTION = 'cache_at_home'

/**
 * How other nodes reach the homes of this one.
 * @param isNode whether a connection is that of another node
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

/** Asks by calling {@link homeFunction} of the other node. */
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
