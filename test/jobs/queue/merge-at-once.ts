import { onTestFinished, vi } from 'vitest'
import { MergeClaims } from '../../../src/jobs/server/remote/merging/claims.ts'

/**
 * Makes the nodes of this test announce their queues like a node of 0.8.0 that merges by itself.
 * Two queues of one name then merge whenever they meet, without an operator, and the older one
 * stays. set-aside.test.ts covers the merges that wait for an operator.
 */
export function mergeAtOnce(): void {
  const { announced } = MergeClaims.prototype
  const spy = vi.spyOn(MergeClaims.prototype, 'announced').mockImplementation(function (
    this: MergeClaims,
    queue,
  ) {
    const { forced_ms: _, merges: __, opened_ms: ___, ...others } = announced.call(this, queue)
    return others
  })
  onTestFinished(() => spy.mockRestore())
}
