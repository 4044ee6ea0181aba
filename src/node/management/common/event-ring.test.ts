import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import type { ManagementEvent } from '../../../core/wire/index.ts'
import { createEventRing } from './event-ring.ts'

describe('the events of the management API', () => {
  function setUp(charactersMax?: number) {
    const env = createVirtualEnv({ seed: 1 })
    const ring = createEventRing(env, { eventsMax: 3, charactersMax })
    const seen: ManagementEvent[] = []
    ring.observe((event) => seen.push(event))
    return {
      env,
      ring,
      seen,
      leave: (id: string) => ring.publish('nodes_removed', { node_ids: [id] }),
    }
  }
  const leavers = (events: readonly ManagementEvent[] | undefined) =>
    events?.map((event) =>
      event.type === 'nodes_removed' ? event.payload.node_ids[0] : event.type,
    )

  it('are sent to a reader that was away from the one on that it got last', () => {
    const { leave, ring, seen } = setUp()
    for (const id of ['a', 'b', 'c']) leave(id)
    expect(leavers(ring.after(seen[0]?.event_id ?? ''))).toEqual(['b', 'c'])
    expect(ring.after(seen[2]?.event_id ?? '')).toEqual([])
    expect(ring.oldestId).toBe(seen[0]?.event_id)
  })

  it('are lost for one that was away too long, or got its last one from another process', () => {
    const before = setUp().ring
    const { leave, ring, seen } = setUp()
    expect(before.oldestId).toBeNull()
    expect(ring.after('00000000000000000000000000')).toBeUndefined()
    for (const id of ['a', 'b', 'c', 'd', 'e']) leave(id)
    expect(ring.after(seen[0]?.event_id ?? '')).toBeUndefined()
    expect(leavers(ring.after(seen[1]?.event_id ?? ''))).toEqual(['c', 'd', 'e'])
  })

  it('are lost sooner if they are large', () => {
    const { leave, ring, seen } = setUp(2_500)
    const [b, c] = ['b'.repeat(1_000), 'c'.repeat(1_000)]
    for (const id of ['first', 'a'.repeat(1_000), b, c]) leave(id)
    expect(ring.after(seen[0]?.event_id ?? '')).toBeUndefined()
    expect(leavers(ring.after(seen[1]?.event_id ?? ''))).toEqual([b, c])
    for (const id of ['d', 'e', 'f']) leave(id)
    expect(leavers(ring.after(seen[3]?.event_id ?? ''))).toEqual(['d', 'e', 'f'])
  })

  it('go on after numbers, which are not kept', () => {
    const { leave, ring, seen } = setUp()
    ring.publish('numbers', { columns: { node_id: ['a'], observed_at: [1] } })
    leave('a')
    expect(leavers(ring.after(seen[0]?.event_id ?? ''))).toEqual(['a'])
    expect(ring.oldestId).toBe(seen[1]?.event_id)
  })
})
