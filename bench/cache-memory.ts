/**
 * Measures how much a process grows, relative to `cache_capacity_mb`, when ten times that amount is
 * written to its cache.
 */
import { WITHOUT_NODE } from './node.ts'
import type { BenchOptions } from './options.ts'
import { Report } from './report.ts'
import { startRole } from './role.ts'
import type { CacheMemory } from './roles/cache-memory.ts'
import { summarize } from './statistics.ts'

const LIMIT_MB = 512
const VALUES = { '100b': 100, '10kb': 10_000 } as const

export async function benchCacheMemory({ only = '', runs }: BenchOptions): Promise<void> {
  const report = new Report('cache-memory')
  report.note(WITHOUT_NODE)
  for (const [name, valueBytes] of Object.entries(VALUES).filter(([name]) => name.includes(only))) {
    const shares: number[] = []
    while (shares.length < runs) {
      const role = await startRole<CacheMemory>(new URL('./roles/cache-memory.ts', import.meta.url))
      shares.push(await role.ask('fill', { limitMb: LIMIT_MB, valueBytes }))
      await role.stop()
    }
    report.ratio(`growth_${name}`, summarize(shares), '<= 1.5')
  }
  report.print()
}
