/**
 * The other members of the coordination group, as this node reaches them: links to their nodes, and
 * calls of functions there.
 */
import { comparableNodeUrl, type Env } from '../../../base/index.ts'
import { type Caller, ownCall, ownCaller } from '../../../rpc/index.ts'
import {
  answeredError,
  CoordinationInputError,
  coordinationError,
  HistoryGoneError,
  OutcomeUnknownError,
  RawJson,
  remoteFailure,
} from '../../../wire/index.ts'
import type { FabricHost } from '../../contract/index.ts'
import { NotLeaderError } from '../errors.ts'
import type { COORDINATION_FUNCTIONS } from '../functions/function-names.ts'
import type { CoordinationRequest } from './requests.ts'

/** The function by which a leader answers requests of other members. */
export const AT_LEADER = 'raft_at_leader'

/** What `raft_at_leader` returns. */
export interface LeaderAnswer {
  readonly value?: unknown
  /** Why the node could not answer as the leader. */
  readonly moved?: string
}

/**
 * What `raft_member` returns: the id of a node's member, and whether its storage has nothing of any
 * group.
 */
export interface MemberFound {
  readonly member: string
  readonly isEmpty: boolean
}

export class OtherMembers {
  readonly #env: Env
  readonly #caller: Caller
  #fabric: FabricHost | undefined
  /** Each ends the wait for an answer of a leader that was replaced. */
  readonly #abandon = new Set<() => void>()

  constructor(env: Env, clusterId: string) {
    this.#env = env
    this.#caller = ownCaller(clusterId)
  }

  join(fabric: FabricHost): void {
    this.#fabric = fabric
  }

  /** Whether a connection is a link to a node, and not to a client. */
  isLink(connectionId: string): boolean {
    return this.#fabric?.links.isConnected(connectionId) === true
  }

  /** @param node its URL in normal form; links go by the ids of nodes */
  isLinked(node: string): boolean {
    const { links, peers } = this.#fabric ?? {}
    return peers !== undefined && links?.isConnected(peers.resolve(node)) === true
  }

  /**
   * Whether a linked node is one of the Python implementation: those announce no extension of the
   * protocol.
   */
  isPython(node: string): boolean {
    const { links, peers } = this.#fabric ?? {}
    return this.isLinked(node) && peers !== undefined && !links?.has(peers.resolve(node), 'sync/1')
  }

  /**
   * Calls a function of another member's node.
   * @throws NotLeaderError if the node does not offer it (by way of the promise)
   */
  async call(
    node: string,
    fun: keyof typeof COORDINATION_FUNCTIONS,
    args: readonly unknown[],
    timeoutMs: number,
  ): Promise<unknown> {
    const entry = this.#fabric?.catalog
      .functionsNamed(fun)
      .find(({ node_id }) => comparableNodeUrl(node_id) === node)
    if (this.#fabric === undefined || entry === undefined) throw new NotLeaderError(null)
    const answer = await this.#fabric.callNode(
      entry,
      { args: [...args] },
      ownCall(this.#env, this.#caller, fun, timeoutMs),
    )
    const value = answer instanceof RawJson ? answer.parse() : answer
    const failure = remoteFailure(value)
    if (failure !== undefined) throw answeredError(failure)
    return value
  }

  /** Has the leader on another node answer a request. */
  async callLeader(
    node: string,
    request: CoordinationRequest,
    timeoutMs: number,
  ): Promise<unknown> {
    let answer: LeaderAnswer
    try {
      const called = this.call(node, AT_LEADER, [JSON.stringify(request)], timeoutMs)
      answer = (await this.#whileItLeads(node, called)) as LeaderAnswer
    } catch (error) {
      if (error instanceof NotLeaderError) throw error
      const known = coordinationError(error)
      // The request is wrong, so it must not be repeated.
      if (known instanceof CoordinationInputError || known instanceof HistoryGoneError) throw known
      // The node may have crashed after it had made the change.
      throw new OutcomeUnknownError(`${node} did not answer`, { cause: error })
    }
    if (answer.moved !== undefined) throw new OutcomeUnknownError(answer.moved)
    return answer.value
  }

  /** Called when a new leader is known. Nobody waits for the former one any more. */
  leaderChanged(): void {
    for (const abandon of [...this.#abandon]) abandon()
  }

  /**
   * A leader whose process hangs does not answer while its link stays. The wait ends when the
   * others elect a new one.
   */
  #whileItLeads(node: string, answer: Promise<unknown>): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const abandon = () => reject(new OutcomeUnknownError(`${node} does not lead any more`))
      this.#abandon.add(abandon)
      answer.then(resolve, reject).finally(() => this.#abandon.delete(abandon))
    })
  }
}
