import { createVirtualTime, type VirtualTime } from '../../src/base/index.ts'

/**
 * Virtual time for code whose timers settle no promises, such as routing, gossip and the exchange
 * of catalogs. One timer follows the other without a turn of the event loop, which costs more than
 * most of their steps.
 */
export function createSynchronousTime(): VirtualTime {
  return createVirtualTime({
    ranDry(step) {
      step()
      return true
    },
  })
}
