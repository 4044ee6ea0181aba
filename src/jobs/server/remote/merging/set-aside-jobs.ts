/**
 * Lets the owner of a queue find the jobs of the copies that other nodes have set aside. Such a job
 * counts as waiting, because its parents and dependents would fail if it were unknown.
 *
 * A copy is not announced, so its node reminds the owner at each review. The owner stores that in
 * its claim, and asks the node whenever it does not know a job.
 */

import type { QueueTransferDeps } from './queue-transfer.ts'

/**
 * These requests have no field `queue`, so older releases answer `no_queue`. They would otherwise
 * take an unknown kind for the beginning of a merge.
 */
export type SetAsideRequest = {
  readonly name: string
  /** The claim of the copy. */
  readonly source: string
} & (
  | { readonly kind: 'set_aside'; readonly node: string }
  | { readonly kind: 'set_aside_jobs'; readonly ids: readonly string[] }
)

/** A copy whose node is silent counts for as long as an unreachable queue does in a job search. */
const SILENCE_MS = 10 * 60_000

export class SetAsideJobs {
  readonly #deps: QueueTransferDeps
  /** When each copy was last heard of, in monotonic milliseconds, by its claim. */
  readonly #heardMs = new Map<string, number>()

  constructor(deps: QueueTransferDeps) {
    this.#deps = deps
    for (const { name } of deps.queues.open.list())
      for (const [source, node] of this.#copiesOf(name)) this.note(name, source, node)
  }

  hasCopy(name: string): boolean {
    return this.#copiesOf(name).length > 0
  }

  note(name: string, source: string, node: string): void {
    this.#heardMs.set(source, this.#deps.env.clock.monotonic())
    this.#deps.claims.setCopy(name, source, node)
  }

  forget(name: string, source: string): void {
    this.#deps.claims.setCopy(name, source, undefined)
  }

  forgetSilent(names: Iterable<string>): void {
    const nowMs = this.#deps.env.clock.monotonic()
    for (const [source, heardMs] of this.#heardMs)
      if (nowMs - heardMs > SILENCE_MS) this.#heardMs.delete(source)
    for (const name of names)
      for (const [source] of this.#copiesOf(name))
        if (!this.#heardMs.has(source)) this.forget(name, source)
  }

  /** Returns those of the jobs that a copy has. One that does not answer may have all of them. */
  async among(name: string, ids: readonly string[]): Promise<ReadonlySet<string>> {
    const { ask, fabric } = this.#deps
    const found = this.#copiesOf(name).map(async ([source, node]) => {
      if (fabric.nodeProblem(node) !== undefined) return ids
      const answer = await ask(node, { kind: 'set_aside_jobs', name, source, ids })
      if (answer !== 'no_queue') return Array.isArray(answer) ? (answer as string[]) : ids
      this.forget(name, source)
      return []
    })
    return new Set((await Promise.all(found)).flat())
  }

  #copiesOf(name: string): [source: string, node: string][] {
    return Object.entries(this.#deps.claims.of(name)?.copies ?? {})
  }
}
