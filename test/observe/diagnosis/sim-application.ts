/** Simulated nodes with a steady load, whose problems a test reads as time passes. */
import { setUp } from '../../jobs/workflows/sim-world.ts'

export async function application(nodes = 1, settings = {}) {
  const world = await setUp(
    (index) => ({ name: `app-${index}`, mgmtEnabled: true, ...settings }),
    nodes,
    true,
  )
  const { fabric } = world
  return {
    ...world,
    /** Starts some work at even intervals, from now on. */
    load: (everyMs: number, start: () => Promise<unknown>) =>
      fabric.env(0).timers.every(everyMs, () => void start().catch(() => {})),
    async problemsAfter(seconds: number) {
      await fabric.advance(1000 * seconds)
      return fabric.problems(0)
    },
  }
}
