/**
 * Lets the owner of a queue find the jobs of the copies that other nodes have set aside. Such a job
 * counts as waiting, because its parents and dependents would fail if it were unknown.
 *
 * A copy is not announced, so its node reminds the owner at each review. The owner stores that in
 * its claim, and asks the node whenever it does not know a job.
 */

import type { QueueTransferDeps } from './queue-transfer.ts'

export type SetAsideRequest = {
  readonly name: string
  /** The claim of the copy. */
  readonly source: string
} & (
  | { readonly kind: 'set_aside'; readonly node: string }
  | { readonly kind: 'replaced_copy'; readonly node: string }
  | { readonly kind: 'set_aside_jobs'; readonly ids: readonly string[] }
)

/** A copy whose node is silent counts for as long as an unreachable queue does in a job search. */
const SILENCE_MS = 10 * 60_000

export class SetAsideJobs {
  readonly #deps: QueueTransferDeps
  /** When each copy was last heard of, in monotonic milliseconds, by its claim. */
  readonly #heardMs = new Map<string, number>()
  /** The copies that an operator has replaced, by their claims. Only lists take note of them. */
  readonly #replaced = new Map<string, { readonly name: string; readonly node: string }>()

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

  noteReplaced(name: string, source: string, node: string): void {
    this.#heardMs.set(source, this.#deps.env.clock.monotonic())
    this.#replaced.set(source, { name, node })
  }

  /** Returns a node that still has a copy. A replaced copy counts only while it is reachable. */
  async findCopy(name: string): Promise<string | undefined> {
    const copies = this.#copiesOf(name)
    for (const [source, copy] of this.#replaced)
      if (copy.name === name && this.#deps.fabric.nodeProblem(copy.node) === undefined)
        copies.push([source, copy.node])
    for (const copy of copies) if ((await this.#ask(name, copy, [])) !== undefined) return copy[1]
    return undefined
  }

  forget(name: string, source: string): void {
    this.#replaced.delete(source)
    this.#deps.claims.setCopy(name, source, undefined)
  }

  forgetSilent(names: Iterable<string>): void {
    const nowMs = this.#deps.env.clock.monotonic()
    for (const [source, heardMs] of this.#heardMs)
      if (nowMs - heardMs > SILENCE_MS) this.#heardMs.delete(source)
    for (const source of this.#replaced.keys())
      if (!this.#heardMs.has(source)) this.#replaced.delete(source)
    for (const name of names)
      for (const [source] of this.#copiesOf(name))
        if (!this.#heardMs.has(source)) this.forget(name, source)
  }

  /** Returns those of the jobs that a copy has. One that does not answer may have all of them. */
  async among(name: string, ids: readonly string[]): Promise<ReadonlySet<string>> {
    const found = this.#copiesOf(name).map((copy) => this.#ask(name, copy, ids))
    return new Set((await Promise.all(found)).flatMap((some) => some ?? []))
  }

  /** Resolves with undefined if the copy no longer exists. */
  async #ask(
    name: string,
    [source, node]: [string, string],
    ids: readonly string[],
  ): Promise<readonly string[] | undefined> {
    const { ask, fabric } = this.#deps
    if (fabric.nodeProblem(node) !== undefined) return ids
    const answer = await ask(node, { kind: 'set_aside_jobs', name, source, ids })
    if (answer !== 'no_queue') return Array.isArray(answer) ? (answer as string[]) : ids
    this.forget(name, source)
    return undefined
  }

  #copiesOf(name: string): [source: string, node: string][] {
    return Object.entries(this.#deps.claims.of(name)?.copies ?? {})
  }
}
