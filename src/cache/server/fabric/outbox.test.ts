import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { createOutbox } from './outbox.ts'

function setUp() {
  const env = createVirtualEnv({ seed: 1 })
  const busy = new Set<string>()
  const delivered: string[] = []
  let left = 0
  const outbox = createOutbox<{ readonly name: string; readonly size: number }>({
    env,
    deliver(nodeId, parcels) {
      delivered.push(`${nodeId}: ${parcels.map(({ name, size }) => `${name} ${size}`).join(', ')}`)
    },
    isBusy: (nodeId) => busy.has(nodeId),
    withoutValue: ({ name }) => ({ name, size: 0 }),
    leftOut() {
      left++
    },
  })
  return { busy, delivered, env, outbox, leftOut: () => left }
}

describe('operations queued for a node', () => {
  it('are sent together once the node has caught up, with only the latest for each entry', async () => {
    const { busy, delivered, env, outbox } = setUp()
    busy.add('slow')
    for (const nodeId of ['quick', 'slow']) {
      for (const [subject, name] of ['a1', 'b1', 'a2'].map(
        (each) => [each[0] as string, each] as const,
      )) {
        outbox.add(nodeId, subject, { name, size: 1 })
      }
    }
    await env.advance(1_000)
    expect(delivered).toEqual(['quick: b1 1, a2 1'])
    busy.clear()
    await env.advance(1_000)
    expect(delivered).toEqual(['quick: b1 1, a2 1', 'slow: b1 1, a2 1'])
  })

  it('lose their values, and are then dropped entirely, while too much is queued', async () => {
    const { busy, delivered, env, leftOut, outbox } = setUp()
    busy.add('slow')
    outbox.add('slow', 'large', { name: 'large', size: 64 * 2 ** 20 })
    outbox.add('slow', 'one more', { name: 'one more', size: 1 })
    expect(leftOut()).toBe(1)
    for (let i = 0; i < 9_999; i++) outbox.add('slow', `${i}`, { name: `${i}`, size: 0 })
    expect([leftOut(), outbox.waiting]).toEqual([2, 10_000])
    busy.clear()
    await env.advance(1_000)
    expect(delivered[0]).toMatch(/^slow: one more 0, 0 0, /)
  })
})
