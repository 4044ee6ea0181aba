/**
 * Buffers operations on their way to other nodes. The operations for one node are sent as a batch,
 * shortly after the first was added. Only the latest operation for each entry is kept, so
 * operations arrive in order. A slow node uses a bounded amount of memory, and finds any dropped
 * operations through anti-entropy.
 */
import type { Cancel, Env } from '../../../core/base/index.ts'

export interface Parcel {
  /** The length of the value in characters, or 0 if the operation only announces a change. */
  readonly size: number
}

export interface OutboxDeps<P extends Parcel> {
  readonly env: Pick<Env, 'timers'>
  /** Sends a batch of operations to a node. */
  deliver(nodeId: string, parcels: readonly P[]): void
  /** Returns whether a node already has a large backlog of unsent data. */
  isBusy(nodeId: string): boolean
  /** Returns the same operation without its value. */
  withoutValue(parcel: P): P
  /** Called when an operation, or only its value, was dropped because the backlog is too large. */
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
    /**
     * Queues an operation for a node.
     * @param subject The key or pattern that the operation applies to.
     */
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
      // A defined `cancel` keeps `add` from scheduling another flush, so nothing more is sent.
      cancel = () => {}
      boxes.clear()
      characters = 0
    },
  }
}
