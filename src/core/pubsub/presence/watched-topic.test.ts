import { describe, expect, it } from 'vitest'
import { WatchedTopic } from './watched-topic.ts'

describe('a watched topic', () => {
  it('lists at most 10,000 members, and counts those that it omits', () => {
    const counts = { held: 0, omitted: 0 }
    const topic = new WatchedTopic(counts)
    const members = Array.from({ length: 10_001 }, (_, id) => ({
      id: String(id),
      identity: null,
      data: 'null',
    }))

    topic.replace('a', members)

    expect(counts).toEqual({ held: 10_000, omitted: 1 })
  })
})
