/**
 * The queue of messages waiting to be forwarded.
 *
 * This node's own control messages go first. Two catalog updates with the same `update_id` are
 * duplicates, and the copy with fewer hops is kept. An update is never dropped in favour of a
 * different one.
 */
import { heldBytes } from '../../../core/base/index.ts'
import type { GossipMessage } from '../../../core/wire/index.ts'
import { isControl } from './message.ts'

export interface Outgoing {
  readonly message: GossipMessage
  /** The peers that have the message, because they sent it or have already been sent it. */
  readonly holders: Set<string>
  /** The peers that the message is meant for. */
  readonly audience: Audience
}

/**
 * The peers that a message is meant for. `unversioned` means every peer, except that peers that
 * sync receive only the entries of unversioned owners. `reference` means only the peers that do not
 * sync.
 */
export type Audience = 'unversioned' | 'reference'

const CLOCK_ENTRY_BYTES = 24

export type Outbox = ReturnType<typeof createOutbox>

export function createOutbox(capacity: number, bytesMax = Number.POSITIVE_INFINITY) {
  /**
   * Both queues are FIFO, because an addition and the removal that follows it must not be
   * reordered.
   */
  let urgent: Outgoing[] = []
  let normal: Outgoing[] = []
  const updates = new Map<string, Outgoing>()
  /** The size of each queued message, in bytes. */
  const sizes = new Map<Outgoing, number>()
  let bytes = 0
  let catalogUpdates = 0

  /** Returns false if the message does not fit. */
  function reserve(item: Outgoing): boolean {
    if (bytesMax === Number.POSITIVE_INFINITY) return true
    // The messages share the ids in their vector clocks.
    const { vector_clock: clock, ...own } = item.message
    const size = heldBytes(own) + CLOCK_ENTRY_BYTES * Object.keys(clock).length
    if (bytes + size > bytesMax) return false
    sizes.set(item, size)
    bytes += size
    return true
  }

  function release(item: Outgoing): void {
    bytes -= sizes.get(item) ?? 0
    sizes.delete(item)
  }

  function left(item: Outgoing): void {
    release(item)
    if (item.message.message_type !== 'catalog_update') return
    catalogUpdates--
    const key = coalescingKey(item)
    if (key !== undefined && updates.get(key) === item) updates.delete(key)
  }

  function replace(key: string, queued: Outgoing, item: Outgoing): void {
    if (!reserve(item)) return
    release(queued)
    for (const queue of [urgent, normal]) {
      const at = queue.indexOf(queued)
      if (at >= 0) queue[at] = item
    }
    updates.set(key, item)
  }

  return {
    get length(): number {
      return urgent.length + normal.length
    },
    /** The number of queued messages that are catalog updates. */
    get catalogUpdates(): number {
      return catalogUpdates
    },
    /** Queues a message. Returns false if the outbox is full. */
    put(item: Outgoing): boolean {
      const key = coalescingKey(item)
      const queued = key === undefined ? undefined : updates.get(key)
      if (key !== undefined && queued !== undefined) {
        if (item.message.hop_count < queued.message.hop_count) replace(key, queued, item)
        return true
      }
      if (urgent.length + normal.length >= capacity || !reserve(item)) return false
      if (item.message.hop_count === 0 && isControl(item.message)) urgent.push(item)
      else normal.push(item)
      if (item.message.message_type === 'catalog_update') catalogUpdates++
      if (key !== undefined) updates.set(key, item)
      return true
    },
    /** Removes and returns the first `count` messages. */
    take(count: number): Outgoing[] {
      const taken = urgent.splice(0, count)
      taken.push(...normal.splice(0, count - taken.length))
      for (const item of taken) left(item)
      return taken
    },
    /** Drops messages that have expired at `now` (Unix seconds). */
    dropExpired(now: number): void {
      const alive = (item: Outgoing): boolean => {
        if (now <= item.message.expires_at) return true
        left(item)
        return false
      }
      urgent = urgent.filter(alive)
      normal = normal.filter(alive)
    },
  }
}

function coalescingKey({ message, audience }: Outgoing): string | undefined {
  if (message.message_type !== 'catalog_update' || message.payload.update_id === '')
    return undefined
  return `${audience}\n${message.payload.update_id}`
}
