import { expect, it } from 'vitest'
import type { ResourceReading } from '../../../core/wire/index.ts'
import { LimitDetector } from './limits.ts'
import { findingOfShortage } from './shortage-finding.ts'

const NAMES = { clusterId: 'shop', nodeId: 'ws://api-1', nodeName: 'api-1' }

/** Returns the summary of the problem after each reading, or undefined if there is none. */
function summaries(uses: readonly number[], more: Partial<ResourceReading> = {}) {
  const detector = new LimitDetector()
  return uses.map((used, index) => {
    const resources = [{ resource: 'file_descriptors', used, limit: 256, ...more }]
    const [shortage] = detector.observe({ start: 10 * index, seconds: 10, rows: [], resources })
    return shortage && findingOfShortage(shortage, NAMES).summary
  })
}

it('names a resource that is used up, and the program that uses it', () => {
  expect(summaries([256, 256], { users: [{ program: 'image-proxy', used: 217 }] }).at(-1)).toBe(
    'Node api-1 has reached its limit on file descriptors: 256 of 256 are in use, 217 of them by image-proxy.',
  )
})

it('ignores a single peak, and does not flap around the threshold', () => {
  const isListed = summaries([256, 100, 240, 240, 220, 240, 100]).map(Boolean)
  expect(isListed).toEqual([false, false, false, true, true, true, false])
})

it('lets a cache be full', () => {
  expect(summaries([256, 256, 256], { evicts: true }).at(-1)).toBeUndefined()
})
