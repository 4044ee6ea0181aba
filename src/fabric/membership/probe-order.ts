/**
 * The order of probes (SWIM §4.3): round robin over a shuffled list, shuffled anew after each pass.
 * Every target is probed once a pass, so that a failure is certainly found within two passes, and
 * no two nodes follow the same order.
 */
import type { Random } from '../../base/index.ts'

export type ProbeOrder = ReturnType<typeof createProbeOrder>

export function createProbeOrder(random: Random) {
  let pass: string[] = []
  let at = 0

  return {
    /**
     * The next target that is `eligible`; undefined when a whole new pass has none. `targets` is
     * called at the beginning of a pass.
     */
    next(
      targets: () => readonly string[],
      eligible: (target: string) => boolean,
    ): string | undefined {
      for (let passes = 0; passes < 2; passes++) {
        while (at < pass.length) {
          const target = pass[at++] as string
          if (eligible(target)) return target
        }
        const fresh = targets()
        pass = random.sample(fresh, fresh.length)
        at = 0
      }
      return undefined
    },
    /**
     * The target has shown that it is alive: this pass needs not probe it. False when it was not to
     * be probed any more.
     */
    spare(target: string): boolean {
      const place = pass.indexOf(target, at)
      if (place === -1) return false
      pass.splice(place, 1)
      return true
    },
    /** A new target gets a random place in the rest of the pass. */
    insert(target: string): void {
      if (pass.indexOf(target, at) !== -1) return
      const place = at + random.int(pass.length - at + 1)
      pass.splice(place, 0, target)
    },
  }
}
