/**
 * Operations on their way to other nodes. Those for one node leave together, a moment after the
 * first. Of one entry only the latest waits, so they arrive in order, and a node that reads slowly
 * costs a bounded amount of memory. What is left out, it finds by comparing changes.
 */
import type { Cancel, Env } from '../../../base/index.ts'

export interface Parcel {
  /** Characters of the value; 0: it only says that something changed. */
  readonly size: number
}

export interface OutboxDeps<P extends Parcel> {
  readonly env: Pick<Env, 'timers'>
  /** Sends to a node. */
  deliver(nodeId: string, parcels: readonly P[]): void
  /** Whether a node has a lot to read already. */
  isBusy(nodeId: string): boolean
  /** The same without its value. */
  withoutValue(parcel: P): P
  /** An operation, or only its value, was dropped because too much waits. */
  leftOut(): void
}

export type Outbox<P extends Parcel> = ReturnType<typeof createOutbox<P>>

const GATHERED_MS = 20
const BUSY_MS = 100
const WAITING_PER_NODE_MAX = 10_000
const CHARACTERS_MAX = 64 * 2 ** 20

export function createOutbox<P extends Parcel>(deps: OutboxDeps<P>) {
  const { deliver, env, isBusy, leftOut, withoutValue } = deps
  const { timers } = env
  const boxes = new Map<string, Map<string, P>>()
  let characters = 0
  let cancel: Cancel | undefined
  let cancelRetry: Cancel | undefined

  function remove(box: Map<string, P>, subject: string): void {
    characters -= box.get(subject)?.size ?? 0
    box.delete(subject)
  }

  function flush(): void {
    cancel?.()
    cancel = undefined
    for (const [nodeId, box] of boxes) {
      if (isBusy(nodeId)) continue
      boxes.delete(nodeId)
      const parcels = [...box.values()]
      for (const { size } of parcels) characters -= size
      deliver(nodeId, parcels)
    }
    if (boxes.size > 0) cancelRetry ??= timers.after(BUSY_MS, retry)
  }

  function retry(): void {
    cancelRetry = undefined
    flush()
  }

  return {
    /** @param subject what it is about */
    add(nodeId: string, subject: string, parcel: P): void {
      let box = boxes.get(nodeId)
      if (box === undefined) {
        box = new Map()
        boxes.set(nodeId, box)
      }
      remove(box, subject)
      const kept = characters + parcel.size > CHARACTERS_MAX ? withoutValue(parcel) : parcel
      if (kept !== parcel) leftOut()
      box.set(subject, kept)
      characters += kept.size
      if (box.size > WAITING_PER_NODE_MAX) {
        remove(box, box.keys().next().value as string)
        leftOut()
      }
      cancel ??= timers.after(GATHERED_MS, flush)
    },
    get waiting(): number {
      let sum = 0
      for (const box of boxes.values()) sum += box.size
      return sum
    },
    stop(): void {
      cancel?.()
      cancelRetry?.()
      // Nothing leaves any more.
      cancel = () => {}
      boxes.clear()
      characters = 0
    },
  }
}
