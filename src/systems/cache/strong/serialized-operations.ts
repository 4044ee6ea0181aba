/**
 * Atomic operations, and those on counters, sets and the like. For each key one node does them, one
 * after another, whichever node a client asks. So `putIfAbsent` has one winner, and no addition is
 * lost.
 *
 * With the setting `cache_members` that node is always the same, and while it can not be reached
 * the operations fail. Without the setting it is one of the nodes that can be reached: parts of a
 * cluster that are cut off from each other decide for themselves.
 */
import { comparableNodeUrl, type Env } from '../../../base/index.ts'
import { type Caller, forNodes, ownCall, ownCaller } from '../../../rpc/index.ts'
import {
  type CacheChange,
  type CacheRequest,
  type CacheResponse,
  cacheChange,
  cacheRequest,
  cacheResponse,
  decodeCacheRequest,
  errorLine,
  type FunctionEntry,
  RawJson,
  readFrame,
} from '../../../wire/index.ts'
import type { FabricHost, SystemFunction } from '../../contract/index.ts'
import { CacheHomeError } from '../errors.ts'
import type { Replication } from '../fabric/replication.ts'
import { cacheKeyOf, keyText } from '../keys.ts'
import { differentMembers, HOME_FUNCTION } from './owners.ts'
import { nodesWith, rendezvous } from './rendezvous.ts'

export interface DecidingDeps {
  readonly env: Pick<Env, 'clock' | 'random'>
  readonly clusterId: string
  readonly nodeId: () => string
  /** As the setting has them, in the form of {@link comparableNodeUrl}. */
  readonly members: readonly string[]
  /** Undefined before the start. */
  readonly fabric: () =>
    | Pick<FabricHost, 'callNode' | 'catalog' | 'links' | 'nodeProblem'>
    | undefined
  readonly others: () => Pick<Replication, 'latestChange' | 'learn'> | undefined
  /** Does an operation as the node that decides. */
  decide(request: CacheRequest): Promise<CacheResponse>
  /** Does it on the copies that this node has, as nodes of earlier releases do. */
  runHere(request: CacheRequest): Promise<CacheResponse>
}

const DECIDE_FUNCTION = 'cache_decide'

export class SerializedOperations {
  /** For other nodes. */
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
   * Does an operation at the node that decides about its key, here or there.
   * @throws CacheHomeError (by way of the promise): that node did not answer; then the operation
   *   may have been done
   */
  async run(request: CacheRequest): Promise<CacheResponse> {
    const text = keyText(cacheKeyOf(request.key))
    return this.#deps.members.length > 0
      ? this.#runAtMember(request, text)
      : this.#runAtAny(request, text, false)
  }

  /**
   * The node that decides about a key.
   * @param tried nodes that a request could not be sent to
   */
  #deciderOf(text: string, tried: ReadonlySet<string>): string {
    const { clusterId, fabric, nodeId } = this.#deps
    const nodes = nodesWith(DECIDE_FUNCTION, nodeId(), clusterId, fabric())
    return rendezvous(text, nodes.difference(tried)) ?? nodeId()
  }

  #entryOf(node: string, name: string): FunctionEntry | undefined {
    const url = comparableNodeUrl(node)
    return this.#deps
      .fabric()
      ?.catalog.functionsNamed(name)
      .find(({ node_id }) => comparableNodeUrl(node_id) === url)
  }

  /** Undefined: the operation was not done, because the node can not be reached. */
  async #ask(
    node: string,
    request: CacheRequest,
    text: string,
    isPassedOn: boolean,
  ): Promise<CacheResponse | undefined> {
    const joined = this.#deps.fabric()
    const entry = this.#entryOf(node, DECIDE_FUNCTION)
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
    // Without a type it is the failure of a node on the way: the function did not run.
    if (type === undefined) return undefined
    throw new CacheHomeError(
      `${node}, which decides about ${text}, answered ${errorLine(answered)}`,
    )
  }

  /** @throws CacheHomeError when the other node refuses */
  #responseIn(answer: string): CacheResponse {
    const end = answer.indexOf('\n')
    if (end < 0) throw new CacheHomeError(answer)
    // So that this node does not go on answering with what the operation replaced.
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

  /** At the one node that may, or not at all. */
  async #runAtMember(request: CacheRequest, text: string): Promise<CacheResponse> {
    const member = rendezvous(text, this.#deps.members) as string
    if (member === comparableNodeUrl(this.#deps.nodeId())) return this.#deps.decide(request)
    const isOlderRelease =
      this.#entryOf(member, DECIDE_FUNCTION) === undefined &&
      this.#entryOf(member, HOME_FUNCTION) !== undefined
    if (isOlderRelease) return this.#deps.runHere(request)
    const response = await this.#ask(member, request, text, false)
    if (response !== undefined) return response
    throw new CacheHomeError(
      `${member} decides about ${text}, and can not be reached now: nothing was done; try again, or use consistency weak to change only what one node has`,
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
   * @returns the latest change of the entry, if one is known, and the response in the next line; or
   *   in one line why this node refuses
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
    // What the asking node has seen of the entry comes before the operation.
    if (known !== '') this.#deps.others()?.learn(this.#changeIn(known))
    // Who asks may not know yet that a node came or went.
    const response =
      this.#deps.members.length > 0 || isPassedOn
        ? await this.#deps.decide(request)
        : await this.#runAtAny(request, text, true)
    const change = this.#deps.others()?.latestChange(text)
    return `${change === undefined ? '' : cacheChange.write(change)}\n${cacheResponse.write(response)}`
  }
}
