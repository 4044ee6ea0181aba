/**
 * This node's access to the other members of the coordination group: the links to their nodes, and
 * function calls on those nodes.
 */

import type { FabricHost } from '../../../cluster/contract/index.ts'
import { comparableNodeUrl, type Env } from '../../../core/base/index.ts'
import { type Caller, ownCall, ownCaller } from '../../../core/rpc/index.ts'
import {
  answeredError,
  CoordinationInputError,
  coordinationError,
  HistoryGoneError,
  OutcomeUnknownError,
  RawJson,
  remoteFailure,
} from '../../../core/wire/index.ts'
import { NotLeaderError } from '../errors.ts'
import type { COORDINATION_FUNCTIONS } from '../functions/function-names.ts'
import type { CoordinationRequest } from './requests.ts'

/** The function through which a leader answers the requests of other members. */
export const AT_LEADER = 'raft_at_leader'

/** The result of `raft_at_leader`. */
export interface LeaderAnswer {
  readonly value?: unknown
  /** Why the node could not answer as the leader. */
  readonly moved?: string
}

/**
 * The result of `raft_member`: the id of a node's member, and whether its storage has never been
 * used by a group.
 */
export interface MemberFound {
  readonly member: string
  readonly isEmpty: boolean
}

export class OtherMembers {
  readonly #env: Env
  readonly #caller: Caller
  #fabric: FabricHost | undefined
  /** Callbacks that each end the wait for an answer from a leader that has been replaced. */
  readonly #abandon = new Set<() => void>()

  constructor(env: Env, clusterId: string) {
    this.#env = env
    this.#caller = ownCaller(clusterId)
  }

  join(fabric: FabricHost): void {
    this.#fabric = fabric
  }

  /** Returns whether a connection is a link to another node rather than to a client. */
  isLink(connectionId: string): boolean {
    return this.#fabric?.links.isConnected(connectionId) === true
  }

  /**
   * @param node The node's normalized URL, which is resolved to the node id that identifies its
   *   link.
   */
  isLinked(node: string): boolean {
    const { links, peers } = this.#fabric ?? {}
    return peers !== undefined && links?.isConnected(peers.resolve(node)) === true
  }

  /**
   * Returns whether a linked node is a Python node, which is recognized by announcing no protocol
   * extensions.
   */
  isPython(node: string): boolean {
    const { links, peers } = this.#fabric ?? {}
    return this.isLinked(node) && peers !== undefined && !links?.has(peers.resolve(node), 'sync/1')
  }

  /**
   * Calls a function on another member's node. Rejects with `NotLeaderError` if the node does not
   * offer the function.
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

  /** Forwards a request to the leader on another node. */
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
      // The request itself is invalid, so it must not be retried.
      if (known instanceof CoordinationInputError || known instanceof HistoryGoneError) throw known
      // The node may have crashed after making the change.
      throw new OutcomeUnknownError(`${node} did not answer`, { cause: error })
    }
    if (answer.moved !== undefined) throw new OutcomeUnknownError(answer.moved)
    return answer.value
  }

  /** Called when the leader changes. Ends all waits for answers from the former leader. */
  leaderChanged(): void {
    for (const abandon of [...this.#abandon]) abandon()
  }

  /**
   * Waits for an answer only while the node is the leader. A frozen leader keeps its link but never
   * answers, so the wait ends when the others elect a new one.
   */
  #whileItLeads(node: string, answer: Promise<unknown>): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const abandon = () => reject(new OutcomeUnknownError(`${node} is no longer the leader`))
      this.#abandon.add(abandon)
      answer.then(resolve, reject).finally(() => this.#abandon.delete(abandon))
    })
  }
}
