/**
 * Remembers the declarations that this node has received, and applies one again:
 *
 * - until it has reached the queue, if it was deferred;
 * - when another queue has taken the place of the declared one, after a merge or a forced create;
 * - when the queue was in the memory of a node that has gone.
 *
 * A declaration is forgotten when its queue is deleted, and when this node stops.
 */

import type { FabricHost } from '../../../../cluster/contract/index.ts'
import type { Cancel, Env, LogScope } from '../../../../core/base/index.ts'
import { errorLine, type QueueEntry } from '../../../../core/wire/index.ts'
import type { QueueConfig, QueueDeclared } from '../../../wire/index.ts'
import { bothDeclarations } from '../../registry/declared-expiry.ts'
import { claimOf, isStored, ownerAmong, targetOf } from '../../remote/merging/ownership.ts'

export interface StandingDeclarationsDeps {
  readonly env: Pick<Env, 'log' | 'timers'>
  readonly clusterId: string
  /** Calls `queue_declare` on this node, which passes the answer to `note`. */
  declare(name: string, options: Partial<QueueConfig>): Promise<unknown>
}

interface Standing {
  readonly options: Partial<QueueConfig>
  readonly answer: QueueDeclared
  /** The queue as it was last seen. It is undefined until the catalog has listed it. */
  seen: Pick<QueueEntry, 'metadata' | 'node_id'> | undefined
  /** The last problem that was logged, so that it is not logged again at each review. */
  logged: string | undefined
}

type Fabric = Pick<FabricHost, 'catalog' | 'nodeId' | 'nodeProblem'>

const REVIEW_MS = 1_000
/**
 * The maximum number of queues in the largest preset. Beyond it, the oldest declaration is
 * forgotten.
 */
const DECLARATIONS_MAX = 5_000

export class StandingDeclarations {
  readonly #deps: StandingDeclarationsDeps
  readonly #log: LogScope
  readonly #standing = new Map<string, Standing>()
  /** The names of the declarations that are being applied again. */
  readonly #running = new Set<string>()
  /** Set between `start` and `close`. */
  #fabric: Fabric | undefined
  #cancelReviews: Cancel | undefined
  #stopObserving: Cancel | undefined

  constructor(deps: StandingDeclarationsDeps) {
    this.#deps = deps
    this.#log = deps.env.log.scope('queue.manager')
  }

  note(name: string, given: Partial<QueueConfig>, answer: QueueDeclared): void {
    const before = this.#standing.get(name)
    const options = bothDeclarations(before?.options ?? {}, given)
    // An earlier declaration that is still deferred has options that this call did not apply.
    const isBehind =
      before?.answer.status === 'deferred' && Object.keys(options).some((key) => !(key in given))
    const standing: Standing = {
      options,
      answer: isBehind && answer.status !== 'deferred' ? before.answer : answer,
      seen: this.#ownerOf(name),
      logged: answer.status === 'deferred' ? before?.logged : undefined,
    }
    this.#standing.delete(name)
    // A queue in PostgreSQL has no id here. It never moves, and it outlives every node.
    if (standing.answer.status !== 'deferred' && answer.queue_id === undefined) return
    this.#standing.set(name, standing)
    for (const oldest of this.#standing.keys()) {
      if (this.#standing.size <= DECLARATIONS_MAX) break
      this.#standing.delete(oldest)
    }
    if (this.#fabric === undefined) return
    if (answer.status === 'deferred') this.#warn(name, standing, answer.reason ?? '')
    this.#watch(this.#fabric)
  }

  /**
   * Applies the declarations that were made before the node started. Returns undefined if there are
   * none, and rejects if one is refused.
   */
  start(fabric: Fabric): Promise<unknown> | undefined {
    this.#fabric = fabric
    if (this.#standing.size === 0) return undefined
    const early = [...this.#standing].map(([name, { options }]) =>
      this.#deps.declare(name, options),
    )
    return Promise.all(early)
  }

  close(): void {
    this.#fabric = undefined
    this.#cancelReviews?.()
    this.#stopObserving?.()
  }

  #watch(fabric: Fabric): void {
    const { timers } = this.#deps.env
    this.#cancelReviews ??= timers.every(REVIEW_MS, () => this.#reviewAll())
    // Senders fail while a queue is missing, so the review does not wait for the timer.
    this.#stopObserving ??= fabric.catalog.observe(({ delta }) => {
      if (delta.queue_removals.length > 0) timers.after(0, () => this.#reviewAll())
    })
  }

  #reviewAll(): void {
    const fabric = this.#fabric
    if (fabric === undefined) return
    for (const [name, standing] of [...this.#standing]) {
      if (this.#running.has(name)) continue
      const verdict = this.#verdict(fabric, name, standing)
      if (verdict === 'forget') this.#standing.delete(name)
      else if (verdict === 'declare') void this.#declareAgain(name, standing)
    }
  }

  #verdict(fabric: Fabric, name: string, standing: Standing): 'keep' | 'declare' | 'forget' {
    const { answer, seen } = standing
    if (answer.status === 'deferred') return 'declare'
    const owner = this.#ownerOf(name)
    if (owner !== undefined) {
      standing.seen = owner
      return claimOf(owner) === answer.queue_id ? 'keep' : 'declare'
    }
    if (seen === undefined || this.#announced(name).length > 0) return 'keep'
    if (this.#isReachable(fabric, seen.node_id)) return 'forget'
    return isStored(seen) ? 'keep' : 'declare'
  }

  async #declareAgain(name: string, standing: Standing): Promise<void> {
    this.#running.add(name)
    try {
      await this.#deps.declare(name, standing.options)
    } catch (error) {
      if (this.#fabric !== undefined) this.#warn(name, standing, errorLine(error))
    } finally {
      this.#running.delete(name)
    }
  }

  #warn(name: string, standing: Standing, problem: string): void {
    if (standing.logged === problem) return
    standing.logged = problem
    this.#log.warn(
      `the declaration of queue ${name} is not applied yet, and this node keeps trying: ${problem}`,
    )
  }

  #ownerOf(name: string): QueueEntry | undefined {
    return ownerAmong(this.#announced(name).filter((entry) => targetOf(entry) === undefined))
  }

  /** Returns the queues of this name on the reachable nodes of the cluster, including this one. */
  #announced(name: string): QueueEntry[] {
    const fabric = this.#fabric
    const entries = fabric?.catalog.queues(name, this.#deps.clusterId) ?? []
    return entries.filter(({ node_id }) => this.#isReachable(fabric as Fabric, node_id))
  }

  #isReachable(fabric: Fabric, node: string): boolean {
    if (node === fabric.nodeId) return true
    return fabric.nodeProblem(node) === undefined && fabric.catalog.node(node) !== undefined
  }
}
