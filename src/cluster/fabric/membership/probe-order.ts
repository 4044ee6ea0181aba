/**
 * The order of probes (SWIM §4.3) is round robin over a list that is reshuffled after each pass.
 * Every target is probed once per pass, so a failure is always detected within two passes, and no
 * two nodes follow the same order.
 */
import type { Random } from '../../../core/base/index.ts'

export type ProbeOrder = ReturnType<typeof createProbeOrder>

export function createProbeOrder(random: Random) {
  let pass: string[] = []
  let at = 0

  return {
    /**
     * Returns the next target that `eligible` accepts, or undefined if a whole new pass has none.
     * `targets` is called at the start of each pass.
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
     * Removes a target from the current pass because it has shown that it is alive. Returns false
     * if it was not in the rest of the pass.
     */
    spare(target: string): boolean {
      const place = pass.indexOf(target, at)
      if (place === -1) return false
      pass.splice(place, 1)
      return true
    },
    /** Inserts a new target at a random position in the rest of the pass. */
    insert(target: string): void {
      if (pass.indexOf(target, at) !== -1) return
      const place = at + random.int(pass.length - at + 1)
      pass.splice(place, 0, target)
    },
  }
}
