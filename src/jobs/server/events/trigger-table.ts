/** Finds the triggers of all workflows by the name of an event. */
import { workflowOfQueue } from '../../../core/wire/index.ts'
import { matchedFieldOf, readTriggers } from '../../wire/index.ts'
import type { QueueAccess } from '../registry/queue-access.ts'
import type { QueueTriggers } from '../registry/queue-catalog.ts'
import type { WorkflowTrigger } from './event-jobs.ts'

export type TriggersByEvent = ReadonlyMap<string, readonly WorkflowTrigger[]>

export class TriggerTable {
  /** A worker without a node sets it, to add the triggers of its own deployment. */
  own: { amend(stored: readonly QueueTriggers[]): readonly QueueTriggers[] } | undefined
  readonly #access: QueueAccess
  #known: { readonly text: string; readonly triggers: TriggersByEvent } | undefined
  #reading: Promise<unknown> = Promise.resolve()
  /** The read that has not begun yet. It serves every caller that asks until then. */
  #next: Promise<TriggersByEvent> | undefined

  constructor(access: QueueAccess) {
    this.#access = access
  }

  /** The answer has every trigger that was declared before the call, also through a replica. */
  read(): Promise<TriggersByEvent> {
    if (this.#next !== undefined) return this.#next
    this.#next = this.#reading.then(() => {
      this.#next = undefined
      return this.#read()
    })
    this.#reading = this.#next.catch(() => {})
    return this.#next
  }

  async #read(): Promise<TriggersByEvent> {
    const found = (await this.#access.triggers()).sort((a, b) => (a.name < b.name ? -1 : 1))
    const stored = this.own?.amend(found) ?? found
    const text = JSON.stringify(stored)
    if (this.#known?.text === text) return this.#known.triggers
    // Before a merge, two queues can have the same name.
    const all = new Map<string, WorkflowTrigger>()
    for (const { name, requiresEncryption, triggers } of stored) {
      const workflow = workflowOfQueue(name)
      if (workflow === undefined) continue
      const own = readTriggers(triggers) ?? []
      const matchedFields = [...new Set(own.flatMap((one) => matchedFieldOf(one) ?? []))]
      for (const one of own)
        all.set(`${one.event} ${workflow}`, {
          ...one,
          workflow,
          matchedFields,
          ...(requiresEncryption && { requiresEncryption }),
        })
    }
    this.#known = { text, triggers: Map.groupBy(all.values(), ({ event }) => event) }
    return this.#known.triggers
  }
}
