import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { FabricPart } from '../../cluster/contract/index.ts'
import { createVirtualEnv, type Env } from '../../core/base/index.ts'
import { type OutboundFrame, SILENCE_MINUTES_MAX, type Silence } from '../../core/wire/index.ts'
import { createMemoryData, openMemoryStorage } from '../../jobs/storage/index.ts'
import { Silences } from './silences.ts'

const HOUR = 3_600

/** Delivers a frame to a node. */
function tell(part: FabricPart | undefined, from: string, payload: unknown): void {
  part?.frames?.['fabric-silences']?.(from, { payload } as never, undefined, {} as never)
}

/** Creates nodes in a line, each linked to the next one. */
function createRow(env: Env) {
  const parts = new Map<string, FabricPart>()
  const linked = new Map<string, Set<string>>()
  const neighbours = (id: string) => [...(linked.get(id) ?? [])]

  function start(id: string, data?: ReturnType<typeof createMemoryData>) {
    const storage = data && openMemoryStorage(data)
    const silences = new Silences({ env, storage: () => storage as never })
    const links = {
      clusterOf: () => 'oak',
      connectedWith: () => neighbours(id),
      has: () => true,
      send(to: string, frame: OutboundFrame) {
        const { payload } = JSON.parse(JSON.stringify(frame.value))
        tell(parts.get(to), id, payload)
        return true
      },
    }
    parts.set(id, silences.join({ links: links as never, refusalOf: () => undefined }))
    return silences
  }

  function link(a: string, b: string) {
    for (const [one, other] of [
      [a, b],
      [b, a],
    ] as const)
      linked.set(one, new Set([...neighbours(one), other]))
    parts.get(a)?.linked?.(b, true)
    parts.get(b)?.linked?.(a, true)
  }
  return { start, link }
}

const disks = { subject: 'node', id: 'ws://web-1', by: 'eve', reason: 'new disks' } as const

describe('silences', () => {
  it('are known to all nodes, including those that join later, and end everywhere', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const { link, start } = createRow(env)
    const [a, b] = [start('a'), start('b')]
    link('a', 'b')
    await a.set({ ...disks, until: env.clock.wall() + HOUR })
    const c = start('c')
    link('b', 'c')
    expect(c.running()).toMatchObject([disks])
    await c.set({ ...disks, by: 'ada', until: env.clock.wall() })
    expect([a, b, c].map((one) => one.running())).toEqual([[], [], []])

    // A node that was disconnected knows only the earlier state of the silence.
    const again = start('d')
    await again.set({ ...disks, until: env.clock.wall() + HOUR })
    await env.advance(1_000)
    await a.set({ ...disks, until: env.clock.wall() + 2 * HOUR })
    link('c', 'd')
    expect(again.running()).toEqual(a.running())
    await env.advance(2 * HOUR * 1_000)
    expect(b.running()).toEqual([])
  })

  it('survive the restart of one node while another is running, and of all nodes if they have storage', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const data = createMemoryData()
    const { link, start } = createRow(env)
    const a = start('a', data)
    await a.set({ ...disks, until: env.clock.wall() + HOUR })
    start('b')
    link('a', 'b')
    const restarted = start('a')
    link('b', 'a')
    expect(restarted.running()).toMatchObject([disks])
    const alone = createRow(env).start('a', data)
    await alone.restore()
    expect(alone.running()).toMatchObject([disks])
  })

  it('are stored in their latest version when the storage is back', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const data = createMemoryData()
    const { keys } = openMemoryStorage(data)
    let isUp = false
    const put: typeof keys.put = (...given) => {
      if (!isUp) throw new Error('down')
      return keys.put(...given)
    }
    const silences = new Silences({ env, storage: () => ({ keys: { put } }) as never })
    const until = env.clock.wall() + HOUR
    await silences.set({ ...disks, id: 'ws://web-2', until })
    await silences.set({ ...disks, until })
    isUp = true
    await silences.set({ ...disks, until: env.clock.wall() })
    await env.advance(10_000)
    const restarted = createRow(env).start('a', data)
    await restarted.restore()
    expect(restarted.running()).toMatchObject([{ id: 'ws://web-2' }])
  })

  it('converge on all nodes, in whatever order they arrive', async () => {
    const silence = fc.record({
      subject: fc.constant('kind' as const),
      id: fc.constantFrom('clock_skewed', 'peer_vanished'),
      by: fc.constant('eve'),
      reason: fc.string({ maxLength: 5 }),
      at: fc.integer({ min: 1, max: 50 }),
      until: fc.integer({ min: 1, max: HOUR }),
    })
    const one = { subject: 'kind' as const, by: 'eve', reason: '', until: 1_408 }
    const endingTogether = [
      { ...one, id: 'clock_skewed', at: 1 },
      { ...one, id: 'peer_vanished', at: 2 },
      { ...one, id: 'clock_skewed', at: 3 },
    ]
    await fc.assert(
      fc.property(
        fc.uniqueArray(silence, { selector: ({ at }) => at, maxLength: 6 }),
        fc.nat(),
        (all, seed) => {
          const env = createVirtualEnv({ seed: 1 })
          const start = env.clock.wall()
          const given = all.map((one) => ({ ...one, at: start + one.at, until: start + one.until }))
          const known = (silences: readonly Silence[]) => {
            const one = createRow(env).start('a')
            const part = one.join({
              links: { clusterOf: () => 'oak', connectedWith: () => [] } as never,
              refusalOf: () => undefined,
            })
            for (const each of silences) tell(part, 'b', { silences: [each] })
            return one.running()
          }
          const mixed = given.toSorted((a, b) => ((a.at * seed) % 7) - ((b.at * seed) % 7))
          expect(known(mixed)).toEqual(known(given))
        },
      ),
      { examples: [[endingTogether, 1_768_369_564]] },
    )
  })

  it('last at most a week, whatever another node claims', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const one = createRow(env).start('a')
    const part = one.join({
      links: { clusterOf: () => 'oak', connectedWith: () => [] } as never,
      refusalOf: () => undefined,
    })
    const now = env.clock.wall()
    const longest = now + SILENCE_MINUTES_MAX * 60
    const hear = (until: number) => tell(part, 'b', { silences: [{ ...disks, at: now, until }] })
    hear(longest + HOUR)
    expect(one.running()).toEqual([])
    hear(longest)
    expect(one.running()).toHaveLength(1)
  })
})
