import { expect, it } from 'vitest'
import { activitiesText } from './activity-wording.ts'

it('names the handler of a topic as its subscriber, and not as its publisher', () => {
  const one = { kind: 'publication', name: 'orders', ms: 1, waits: [], holds: [] }
  expect(activitiesText([one])).toBe("a subscriber of 'orders'")
  expect(activitiesText([one, one])).toBe("2 handlers of topic 'orders'")
})
