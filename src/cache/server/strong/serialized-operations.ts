/**
 * Serializes atomic operations and operations on data structures such as counters and sets. For
 * each key, one node runs them one at a time, whichever node the client asks. So `putIfAbsent` has
 * exactly one winner, and no increment is lost.
 *
 * With the `cache_members` setting, that node is always the same, and the operations fail while it
 * is unreachable. Without the setting it is chosen among the reachable nodes, so each side of a
 * network partition runs the operations independently.
 */

import type { FabricHost, SystemFunction } from '../../../cluster/contract/index.ts'
import { comparableNodeUrl, type Env } from '../../../core/base/index.ts'
import { type Caller, forNodes, ownCall, ownCaller } from '../../../core/rpc/index.ts'
import { errorLine, type FunctionEntry, RawJson, readFrame } from '../../../core/wire/index.ts'
import {
  type CacheChange,
  type CacheRequest,
  type CacheResponse,
  cacheChange,
  cacheRequest,
  cacheResponse,
  decodeCacheRequest,
} from '../../wire/index.ts'
import { CacheHomeError } from '../errors.ts'
import type { Replication } from '../fabric/replication.ts'
import { cacheKeyOf, keyText } from '../keys.ts'
import { differentMembers } from './owners.ts'
import { nodesWith, rendezvous } from './rendezvous.ts'

export interface DecidingDeps {
  readonly env: Pick<Env, 'clock' | 'random'>
  readonly clusterId: string
  readonly nodeId: () => string
  /** The nodes of the `cache_members` setting, normalized by {@link comparableNodeUrl}. */
  readonly members: readonly string[]
  /** Returns the fabric, or undefined before the node has started. */
  readonly fabric: () =>
    | Pick<FabricHost, 'callNode' | 'catalog' | 'links' | 'nodeProblem'>
    | undefined
  readonly others: () => Pick<Replication, 'latestChange' | 'learn'> | undefined
  /** Runs an operation as the node responsible for its key. */
  decide(request: CacheRequest): Promise<CacheResponse>
}

const DECIDE_FUNCTION = 'cache_decide'

export class SerializedOperations {
  /** The RPC function that other nodes call. */
  readonly function: SystemFunction
  readonly #deps: DecidingDeps
  readonly #caller: Caller

  constructor(deps: DecidingDeps) {
    this.#deps = deps
    this.#caller = ownCaller(deps.clusterId)
    this.function = {
      name: DECIDE_FUNCTION,
      run: (requestText, theirs, known, isPassedOn) =>
        this.#serve(requestText, theirs, known, isPassedOn),
      options: {
        authorize: forNodes((id) => this.#deps.fabric()?.links.isConnected(id) === true),
        params: { request: 'str', members: 'list', known: 'str', is_passed_on: 'bool' },
        returns: 'str',
        doc: {
          summary: 'For other nodes: an atomic operation on an entry that this node decides about.',
        },
      },
    }
  }

  /**
   * Runs an operation on the node responsible for its key, which may be this node. Rejects with
   * `CacheHomeError` if that node did not reply, in which case the operation may still have been
   * performed.
   */
  async run(request: CacheRequest): Promise<CacheResponse> {
    const text = keyText(cacheKeyOf(request.key))
    return this.#deps.members.length > 0
      ? this.#runAtMember(request, text)
      : this.#runAtAny(request, text, false)
  }

  /**
   * Returns the node responsible for a key.
   * @param tried The nodes to skip, because the request could not be sent to them.
   */
  #deciderOf(text: string, tried: ReadonlySet<string>): string {
    const { clusterId, fabric, nodeId } = this.#deps
    const nodes = nodesWith(DECIDE_FUNCTION, nodeId(), clusterId, fabric())
    return rendezvous(text, nodes.difference(tried)) ?? nodeId()
  }

  #entryOf(node: string): FunctionEntry | undefined {
    const url = comparableNodeUrl(node)
    return this.#deps
      .fabric()
      ?.catalog.functionsNamed(DECIDE_FUNCTION)
      .find(({ node_id }) => comparableNodeUrl(node_id) === url)
  }

  /**
   * Sends an operation to another node. Returns undefined if the node is unreachable and the
   * operation was therefore not performed.
   */
  async #ask(
    node: string,
    request: CacheRequest,
    text: string,
    isPassedOn: boolean,
  ): Promise<CacheResponse | undefined> {
    const joined = this.#deps.fabric()
    const entry = this.#entryOf(node)
    if (joined === undefined || entry === undefined) return undefined
    if (joined.nodeProblem(entry.node_id) !== undefined) return undefined
    const known = this.#deps.others()?.latestChange(text)
    const args = [
      cacheRequest.write(request),
      this.#deps.members,
      known === undefined ? '' : cacheChange.write(known),
      isPassedOn,
    ]
    const call = ownCall(this.#deps.env, this.#caller, DECIDE_FUNCTION, request.options.timeout_ms)
    let answer: unknown
    try {
      answer = await joined.callNode(entry, { args }, call)
    } catch (error) {
      throw new CacheHomeError(
        `${node}, which decides about ${text}, did not answer (${errorLine(error)}): whether the operation was done is not known`,
        { cause: error },
      )
    }
    const answered = answer instanceof RawJson ? answer.parse() : answer
    if (typeof answered === 'string') return this.#responseIn(answered)
    const { error_type: type } = (answered ?? {}) as { readonly error_type?: unknown }
    // An error without a type comes from a node along the route, so the function did not run.
    if (type === undefined) return undefined
    throw new CacheHomeError(
      `${node}, which decides about ${text}, answered ${errorLine(answered)}`,
    )
  }

  /**
   * Parses another node's reply.
   * @throws {CacheHomeError} If the node refused the request.
   */
  #responseIn(answer: string): CacheResponse {
    const end = answer.indexOf('\n')
    if (end < 0) throw new CacheHomeError(answer)
    // Apply the reported change now, so that this node stops returning the value that the operation
    // replaced.
    if (end > 0) this.#deps.others()?.learn(this.#changeIn(answer.slice(0, end)))
    const response = answer.slice(end + 1)
    return readFrame(cacheResponse, JSON.parse(response), response, this.#deps.env.clock.wall())
  }

  #changeIn(text: string): CacheChange {
    return cacheChange.read(
      JSON.parse(text),
      { text, now: this.#deps.env.clock.wall(), dropped: [] },
      0,
    )
  }

  /**
   * Runs an operation on the one member responsible for its key, and fails if that member is
   * unreachable.
   */
  async #runAtMember(request: CacheRequest, text: string): Promise<CacheResponse> {
    const member = rendezvous(text, this.#deps.members) as string
    if (member === comparableNodeUrl(this.#deps.nodeId())) return this.#deps.decide(request)
    const response = await this.#ask(member, request, text, false)
    if (response !== undefined) return response
    throw new CacheHomeError(
      `${member} decides about ${text}, and cannot be reached now: nothing was done; try again, or use consistency weak to change only what one node has`,
    )
  }

  async #runAtAny(
    request: CacheRequest,
    text: string,
    isPassedOn: boolean,
  ): Promise<CacheResponse> {
    const tried = new Set<string>()
    for (;;) {
      const decider = this.#deciderOf(text, tried)
      if (decider === this.#deps.nodeId()) return this.#deps.decide(request)
      const response = await this.#ask(decider, request, text, isPassedOn)
      if (response !== undefined) return response
      tried.add(decider)
    }
  }

  /**
   * Handles an operation from another node.
   * @returns Two lines: the entry's latest change (empty if none is known) and the response. If
   *   this node refuses the request, a single line with the reason.
   */
  async #serve(
    requestText: string,
    theirs: readonly string[],
    known: string,
    isPassedOn: boolean,
  ): Promise<string> {
    const problem = differentMembers(this.#deps.nodeId(), this.#deps.members, theirs)
    if (problem !== undefined) return problem
    const frame = JSON.parse(requestText) as Record<string, unknown>
    const request = decodeCacheRequest(frame, requestText, this.#deps.env.clock.wall())
    const text = keyText(cacheKeyOf(request.key))
    // First apply the latest change that the requesting node has seen, so that the operation is
    // ordered after it.
    if (known !== '') this.#deps.others()?.learn(this.#changeIn(known))
    // The requester may not know yet that a node has joined or left, so the request may be
    // forwarded once more.
    const response =
      this.#deps.members.length > 0 || isPassedOn
        ? await this.#deps.decide(request)
        : await this.#runAtAny(request, text, true)
    const change = this.#deps.others()?.latestChange(text)
    return `${change === undefined ? '' : cacheChange.write(change)}\n${cacheResponse.write(response)}`
  }
}
