import { describe, expect, it } from 'vitest'
import { fuzz } from './fuzz-run.ts'

/** The seeds are fixed so that failures are reproducible. The long test uses other seeds. */
describe('hostile frames', () => {
  it.each([
    ['ws', 20261],
    ['tcp', 20262],
  ] as const)('5,000 over %s do no harm', async (protocol, seed) => {
    const report = await fuzz(protocol, 5_000, seed)
    expect(report.unexpectedCloses).toEqual([])
    expect(report.expectedCloses).toBeGreaterThan(5)
    expect(report.neighbourFailures).toBe(0)
    expect(report.neighbourCalls).toBeGreaterThan(100)
    expect(report.polluted).toBe(false)
    expect(report.heapGrowthBytes).toBeLessThan(8 * 1024 * 1024)
    expect(report.node.frames.malformed).toBeGreaterThan(500)
    expect(report.node.rpc.requests_in_flight).toBe(0)
  })
})
