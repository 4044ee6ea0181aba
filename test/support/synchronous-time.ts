import { createVirtualTime, type VirtualTime } from '../../src/core/base/index.ts'

/**
 * Virtual time for code whose timers settle no promises, such as routing, gossip and catalog
 * exchange. Timers run back to back, without the turn of the event loop that would cost more than
 * most of their callbacks.
 */
export function createSynchronousTime(): VirtualTime {
  return createVirtualTime({
    ranDry(step) {
      step()
      return true
    },
  })
}
