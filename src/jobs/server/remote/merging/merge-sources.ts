/** Tracks the queues that are being merged into those of this node, and may still have jobs. */
import type { CatalogChange } from '../../../../cluster/fabric/index.ts'
import type { Cancel } from '../../../../core/base/index.ts'
import type { QueueEntry } from '../../../../core/wire/index.ts'
import type { UnavailableQueues } from '../unavailable-queues.ts'
import { AWAY_MS_MAX, claimOf, targetOf } from './ownership.ts'
import type { QueueCopies } from './queue-copies.ts'
import type { QueueTransferDeps } from './queue-transfer.ts'

/** Asks the node of a source whether its queue is still being moved here. */
export interface MovingQuestion {
  readonly kind: 'is_moving'
  readonly name: string
  readonly source: string
}

/** How long other nodes may still believe that a queue is here after it has moved. */
export const FORWARDED_MS = 30_000

export class MergeSources {
  readonly #deps: QueueTransferDeps
  readonly #copies: QueueCopies
  readonly #absent: Pick<UnavailableQueues, 'of'>
  /**
   * For each queue of this node, the nodes whose consumers still hold messages of it, keyed by
   * claim.
   */
  readonly #parts = new Map<string, Map<string, string>>()
  /** Each ends the wait for a source that may never send again, by its claim. */
  readonly #timers = new Map<string, Cancel>()
  /** The open question to each source, by its claim. A `begin` makes its answer stale. */
  readonly #questions = new Map<string, Promise<unknown>>()

  constructor(deps: QueueTransferDeps, copies: QueueCopies, absent: Pick<UnavailableQueues, 'of'>) {
    this.#deps = deps
    this.#copies = copies
    this.#absent = absent
  }

  get isEmpty(): boolean {
    return this.#parts.size === 0
  }

  nodesOf(name: string): readonly string[] {
    return [...(this.#parts.get(name)?.values() ?? [])]
  }

  async begin(name: string, source: string, node: string): Promise<void> {
    this.#questions.delete(source)
    const parts = this.#parts.get(name) ?? new Map<string, string>()
    this.#parts.set(name, parts.set(source, node))
    this.#timers.get(source)?.()
    // A full disk must not hold up a merge that would otherwise succeed.
    await this.#deps.claims.setSources(name, parts).catch(() => {})
  }

  forget(name: string): void {
    this.#parts.delete(name)
  }

  close(): void {
    for (const cancel of this.#timers.values()) cancel()
  }

  nodesRemoved(delta: CatalogChange['delta']): void {
    for (const { node_id } of delta.node_removals) {
      for (const [name, parts] of this.#parts)
        for (const [source, node] of parts) {
          if (node !== node_id) continue
          const isIt = (entry: Pick<QueueEntry, 'node_id' | 'queue_name'>): boolean =>
            entry.node_id === node && entry.queue_name === name
          const absent = this.#absent.of(name).map(({ entry }) => entry)
          // A hidden queue is not remembered as absent, but it may still have jobs. So this node
          // waits for the other one to return.
          if ([...delta.queue_removals, ...absent].some(isIt)) this.end(name, source)
          else this.#endAfter(AWAY_MS_MAX, name, source)
        }
    }
  }

  checkAll(): void {
    for (const [name, parts] of this.#parts)
      for (const [source, node] of parts) void this.#check(name, source, node)
  }

  /**
   * A source sends `end` only once, and not at all if its queue stays. The numbers of its messages
   * are kept, because it may begin again.
   */
  async #check(name: string, source: string, node: string): Promise<void> {
    if (this.#questions.has(source) || this.#deps.fabric.nodeProblem(node) !== undefined) return
    // A source that still announces its move need not be asked.
    if (this.#copies.reached(name).some((one) => claimOf(one) === source && targetOf(one))) return
    const question = this.#deps.ask(node, {
      kind: 'is_moving',
      name,
      source,
    } satisfies MovingQuestion)
    this.#questions.set(source, question)
    const isMoving = await question
    if (this.#questions.get(source) !== question) return
    this.#questions.delete(source)
    if (isMoving === false) this.end(name, source)
  }

  #endAfter(delayMs: number, name: string, source: string): void {
    this.#timers.get(source)?.()
    this.#timers.set(
      source,
      this.#deps.env.timers.after(delayMs, () => this.end(name, source)),
    )
  }

  end(name: string, source: string): void {
    const parts = this.#parts.get(name)
    this.#timers.get(source)?.()
    this.#timers.delete(source)
    if (parts?.delete(source) !== true) return
    if (parts.size === 0) this.#parts.delete(name)
    // If this write fails, the next start waits for that source in vain, for a limited time.
    this.#deps.claims.setSources(name, parts).catch(() => {})
  }

  /**
   * A source hides its queue before its last jobs leave. After a restart, only the stored
   * note says that a job which is unknown here may yet arrive.
   */
  restore(name: string): void {
    const { from } = this.#deps.claims.of(name) ?? {}
    if (from === undefined) return
    this.#parts.set(name, new Map(Object.entries(from)))
    // The source may have ended meanwhile, and does not say so twice.
    for (const source of Object.keys(from)) this.#endAfter(FORWARDED_MS, name, source)
  }
}
