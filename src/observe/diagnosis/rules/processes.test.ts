import { describe, expect, it } from 'vitest'
import { NOW, sampleNode } from '../../../../test/support/node-facts.ts'
import type { Stall } from '../../../core/telemetry/index.ts'
import { diagnose } from '../doctor/diagnose.ts'

function findingsOf(stall: Partial<Stall>, uptime_seconds = 600) {
  const node = sampleNode('a', { uptime_seconds })
  const stalls = [{ at: NOW - 10, ms: 6_000, ...stall }]
  return diagnose([{ ...node, process: { ...node.process, stalls } }])
}

describe('a stall', () => {
  it('is blamed on garbage collection, although its threads have competed for the CPU', () => {
    const garbage_collection = { total_ms: 5_500, forced_ms: 0 }
    expect(findingsOf({ cpu_wait_ms: 5_200, garbage_collection })).toMatchObject([
      {
        code: 'event_loop_stalled',
        summary: expect.stringMatching(/6\.0 s, by garbage collection\.$/),
        evidence: [expect.stringContaining('5.5 s of that in garbage collection')],
        remedy: expect.stringContaining('--max-old-space-size'),
      },
    ])
  })

  it('names the function that ran during forced collections, and advises against those', () => {
    const garbage_collection = { total_ms: 5_500, forced_ms: 5_000 }
    expect(findingsOf({ functions: ['render'], garbage_collection })).toMatchObject([
      {
        summary: expect.stringContaining("that the code has forced, while 'render' ran."),
        remedy: expect.stringContaining('gc()'),
      },
    ])
  })

  it('is not blamed on a short collection that has had to wait for a processor', () => {
    const garbage_collection = { total_ms: 5_500, forced_ms: 0 }
    const found = findingsOf({ cpu_ms: 120, cpu_wait_ms: 5_600, garbage_collection })
    expect(found).toMatchObject([{ code: 'cpu_starved' }])
  })

  it('is blamed on the other threads of the process, if they have had the processors', () => {
    expect(findingsOf({ cpu_wait_ms: 5_500, own_threads_ms: 5_000 })).toMatchObject([
      {
        code: 'event_loop_stalled',
        summary: expect.stringContaining('by other threads of its process'),
        remedy: expect.stringContaining('fewer worker threads'),
      },
    ])
  })

  it.each([0, 5_800])('is no problem while the application loads, with a wait of %i ms', (ms) => {
    expect(findingsOf({ cpu_wait_ms: ms, is_before_work: true }, 30)).toEqual([])
    expect(findingsOf({ cpu_wait_ms: ms, is_before_work: true }, 600)).toHaveLength(1)
    expect(findingsOf({ cpu_wait_ms: ms }, 30)).toHaveLength(1)
  })

  it.each([
    ['cpu_starved', { cpu_wait_ms: 5_800 }],
    ['event_loop_stalled', { functions: ['render'] }],
  ])('remains %s if garbage collection was a small part of it', (code, stall) => {
    const found = findingsOf({ ...stall, garbage_collection: { total_ms: 900, forced_ms: 900 } })
    expect(found).toMatchObject([{ code, summary: expect.not.stringContaining('garbage') }])
  })
})
