/**
 * Checks that the self-reports of nodes reach all other nodes in time and at little cost. The
 * figures are in bench/README.md.
 */
import { describe, expect, it } from 'vitest'
import { measureReports } from './report-traffic.ts'

const BYTES_PER_SECOND_MAX = 5_000

describe('the self-reports of nodes', { timeout: 1_200_000 }, () => {
  it.each([
    { nodes: 100, links: 12 },
    { nodes: 300, links: 19 },
  ])(
    'reach all of $nodes nodes within half a minute, for a few bytes a second',
    async ({ links, nodes }) => {
      const silent = await measureReports(nodes, links, false)
      const reporting = await measureReports(nodes, links, true)
      const added = reporting.bytesPerSecond - silent.bytesPerSecond
      process.stdout.write(
        `${nodes} nodes: ${Math.round(silent.bytesPerSecond)} B/s a node, and ${Math.round(added)} for reports; ${reporting.copies.toFixed(1)} copies\n`,
      )
      expect(added).toBeLessThan(BYTES_PER_SECOND_MAX)
      expect(reporting.fresh).toBeGreaterThan(0.98)
    },
  )
})
