/**
 * Checks that each port is allocated only once, and is released again, when several programs on one
 * host request ports at the same time.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createPortAllocator } from '../../../../core/transport/index.ts'
import type { Scenario } from './scenario.ts'

const PROGRAMS = 4
const PORTS_EACH = 25

export const ports: Scenario = async ({ say }) => {
  const lockBase = mkdtempSync(join(tmpdir(), 'mpreg-ports-'))
  const allocators = Array.from({ length: PROGRAMS }, () => createPortAllocator({ lockBase }))
  const locked = () => allocators[0]?.snapshot().port_ranges.testing.available_ports ?? 0
  try {
    const free = locked()
    const taken = (
      await Promise.all(allocators.map((allocator) => allocator.allocateMany(PORTS_EACH)))
    ).flat()
    const twice = taken.filter((port, index) => taken.indexOf(port) !== index)
    say(`${PROGRAMS} programs took ${taken.length} ports`)
    for (const allocator of allocators) allocator.close()
    const kept = free - locked()
    const isGood = twice.length === 0 && kept === 0
    return {
      exitCode: isGood ? 0 : 1,
      report: { programs: PROGRAMS, ports: taken.length, given_twice: twice, not_given_back: kept },
      lines: [
        `${isGood ? 'passed' : 'failed'}: given_twice=${twice.length} not_given_back=${kept}`,
      ],
    }
  } finally {
    for (const allocator of allocators) allocator.close()
    rmSync(lockBase, { recursive: true, force: true })
  }
}
