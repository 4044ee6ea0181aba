import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { NodeFacts } from '../../../core/telemetry/index.ts'
import { type TopView, topFrame } from './frame.ts'

const facts = (node_id: string): NodeFacts =>
  ({
    node_id,
    cluster_id: 'golden',
    peers: [
      { linked: true, departed: false },
      { linked: false, departed: false },
      { linked: false, departed: true },
    ],
    routes: { routes_active: 4 },
    process: { cpu_percent: null, rss_bytes: null, loop_delay_p99_ms: 2.5 },
  }) as unknown as NodeFacts

const view = (count: number, unreachable: readonly string[] = []): TopView => ({
  takenAt: 0,
  nodes: Array.from({ length: count }, (_, index) => ({
    facts: facts(`ws://node-${index}`),
    unified: null,
    health: null,
  })),
  unreachable,
  unmonitored: 0,
})

describe('the screen of the top command', () => {
  it('fits a terminal of any size, whatever the nodes are named', async () => {
    await fc.assert(
      fc.property(
        fc.integer({ min: 1, max: 200 }),
        fc.integer({ min: 1, max: 60 }),
        fc.nat({ max: 80 }),
        fc.string(),
        (width, height, count, name) => {
          const lines = topFrame(view(count, [name]), { width, height })
          expect(lines.length).toBeLessThanOrEqual(height)
          for (const line of lines) expect(line.length).toBeLessThanOrEqual(width)
        },
      ),
    )
  })

  it('shows the number of nodes that do not fit', () => {
    expect(topFrame(view(20), { width: 80, height: 10 }).at(-1)).toBe('… and 15 more')
  })

  it('shows a dash for missing measurements, and how many peers are connected', () => {
    expect(topFrame(view(1), { width: 140, height: 10 }).at(-1)).toMatch(
      /^ws:\/\/node-0 +golden +- +- +- +- +- +1\/2 +4 +2\.5 +- +-$/,
    )
    expect(topFrame(view(1), { width: 140, height: 10 })[1]).toContain('rpc -/s')
  })

  it('truncates nothing when the width is unlimited', () => {
    const long = 'ws://a-node-with-a-rather-long-name.example.org:21010'
    const one = {
      facts: { ...facts(long), cluster_id: 'a-cluster-with-a-long-name' },
      unified: null,
      health: null,
    }
    const lines = topFrame(
      { ...view(1, [`${long}0`]), nodes: [...view(1).nodes, one] },
      { width: Number.POSITIVE_INFINITY, height: 20 },
    )
    expect(lines.join('\n')).not.toContain('…')
    expect(lines).toContain(`${long}0  does not answer`)
    expect(lines.at(-1)).toMatch(new RegExp(`^${long} a-cluster-with-a-long-name +-`))
    expect(lines.at(-1)?.length).toBe(lines.at(-2)?.length)
  })

  it('shows which nodes need no attention because their problems are silenced or acknowledged', () => {
    const marks = new Map([
      ['ws://node-0', 'acknowledged'],
      ['ws://gone', 'silenced'],
    ])
    const lines = topFrame({ ...view(2, ['ws://gone']), marks }, { width: 80, height: 10 })
    expect(lines[3]).toContain('MARKED')
    expect(lines[4]).toBe('ws://gone  does not answer (silenced)')
    expect(lines[5]).toMatch(/^ws:\/\/node-0 +golden +- acknowledged /)
    expect(lines[6]).toMatch(/^ws:\/\/node-1 +golden +- +- /)
  })

  it('lists unresponsive nodes first', () => {
    expect(topFrame(view(1, ['ws://gone']), { width: 80, height: 10 })[4]).toBe(
      'ws://gone  does not answer',
    )
  })
})
