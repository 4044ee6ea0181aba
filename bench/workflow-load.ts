/** The workload for workflows. The contenders differ only in how a workflow is run to its end. */
import type { ThroughputInput } from './load.ts'

const STEPS = 5
export const STEP_RESULT = 'x'.repeat(100)

export type WorkflowLoad = ReturnType<typeof workflowLoad>

/** @param run Starts a workflow with this many steps, and resolves with its result, that number. */
export function workflowLoad(run: (steps: number) => Promise<number>) {
  return {
    /**
     * Returns the steps per second. The clock runs until the last workflow has ended, so that every
     * step that costs time is also counted.
     */
    async throughput({ inFlight, seconds }: ThroughputInput): Promise<number> {
      const startedMs = performance.now()
      let steps = 0
      async function loop(): Promise<void> {
        while (performance.now() - startedMs < seconds * 1000) {
          const done = await run(STEPS)
          steps += done
        }
      }
      await Promise.all(Array.from({ length: inFlight }, loop))
      return (steps * 1000) / (performance.now() - startedMs)
    },
  }
}
