/** Creates an order that evicts the least recently used entry first. */
import { SlotLists } from './slot-lists.ts'
import type { EvictionOrder } from './slots.ts'

export function createRecencyOrder(): EvictionOrder {
  const lists = new SlotLists(1)
  return {
    add: (slot) => lists.add(slot, 0),
    use(slot) {
      lists.remove(slot)
      lists.add(slot, 0)
    },
    remove: (slot) => lists.remove(slot),
    first: () => lists.oldest(0),
    grow: (capacity) => lists.grow(capacity),
  }
}
