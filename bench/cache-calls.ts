/** Measures the latency of other calls at a node whose full cache keeps receiving new values. */
import type { BenchOptions } from './options.ts'
import { measurePairs } from './pairs.ts'
import { Report } from './report.ts'
import { reserve, startRole } from './role.ts'
import type { CacheFiller } from './roles/cache-filler.ts'
import type { CacheNode } from './roles/cache-node.ts'
import type { EchoProber } from './roles/echo-prober.ts'
import { quantile } from './statistics.ts'

/** For each value size, `count` is enough values to exceed `cache_capacity_mb` (512). */
const VALUES = {
  '1kb': { valueBytes: 1_000, count: 420_000 },
  '100kb': { valueBytes: 100_000, count: 5_000 },
} as const
/** The send rates, as fractions of the highest rate that the node can sustain. */
const PACES = { tenth: 1 / 10, half: 1 / 2 } as const
/** The destination of the values: the cache, or a function that discards them. */
const LOADS = ['cache', 'function'] as const
const IN_FLIGHT = 64
/** The minimum length of a run, so that it contains enough calls to compute a percentile. */
const SECONDS_MIN = 2
/**
 * Keeps the event loop from waiting for garbage collection threads, which would need a processor of
 * their own.
 */
const NODE_OPTIONS = ['--no-parallel-scavenge']

export async function benchCacheCalls({
  only = '',
  runs,
  seconds: asked,
}: BenchOptions): Promise<void> {
  const report = new Report('cache-calls')
  const seconds = Math.max(SECONDS_MIN, asked)
  for (const [name, { count, valueBytes }] of Object.entries(VALUES)) {
    const loadsAt = (pace: string) =>
      LOADS.filter((load) => `${load}_${name}_${pace}`.includes(only))
    const paces = Object.entries(PACES).filter(([pace]) => loadsAt(pace).length > 0)
    if (paces.length === 0) continue
    const node = await startRole<CacheNode>(role('cache-node'), null, NODE_OPTIONS)
    const url = await node.ask('url', undefined)
    const filler = await startRole<CacheFiller>(role('cache-filler'), { url })
    const prober = await startRole<EchoProber>(role('echo-prober'), { url }, NODE_OPTIONS)
    const isReserved = reserve(node) && reserve(prober)
    if (!isReserved)
      report.note('No processor could be reserved: the times include waiting for one.')
    const fill = { valueBytes, inFlight: IN_FLIGHT }
    await filler.ask('fill', { ...fill, count })
    // The cache is full now, so from here on each new value causes evictions.
    const peak = await filler.ask('fill', { ...fill, count: count / 4 })
    report.note(`${name}: ${shown(peak)} values/s at most`)

    for (const [pace, share] of paces) {
      const suffix = `${name}_${pace}`
      const times = { alone: [] as number[], cache: [] as number[], function: [] as number[] }
      const measured = async (beside: keyof typeof times): Promise<number> => {
        const load = {
          valueBytes,
          isKept: beside === 'cache',
          perSecond: share * peak,
          seconds: seconds + 0.1,
        }
        const sending = beside === 'alone' ? undefined : filler.ask('send', load)
        const found = await prober.ask('time', { seconds })
        await sending
        times[beside].push(...found)
        return quantile(found, 0.99)
      }
      for (const beside of loadsAt(pace)) {
        for (const each of ['alone', beside] as const) await measured(each)
        times[beside] = []
        const outcome = await measurePairs(
          runs,
          () => measured(beside),
          () => measured('alone'),
        )
        const names = [
          `echo_p99_beside_${beside}_${suffix}`,
          `echo_p99_alone_${beside}_${suffix}`,
        ] as const
        report.pair(
          `${beside}_${suffix}_vs_alone`,
          'ms',
          names,
          outcome,
          beside === 'cache' ? '<= 1.2' : '',
        )
      }
      for (const [beside, all] of Object.entries(times)) {
        if (all.length === 0) continue
        all.sort((a, b) => a - b)
        const shares = [0.5, 0.9, 0.99, 0.999].map(
          (part) => `${100 * part} %: ${quantile(all, part).toFixed(2)}`,
        )
        report.note(`${suffix}, ${beside}, ms of ${shown(all.length)} calls: ${shares.join(', ')}`)
      }
    }
    for (const each of [prober, filler, node]) await each.stop()
  }
  report.print()
}

function shown(rate: number): string {
  return Math.round(rate).toLocaleString('en')
}

function role(name: string): URL {
  return new URL(`./roles/${name}.ts`, import.meta.url)
}
