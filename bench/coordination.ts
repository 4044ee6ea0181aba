/**
 * Compares shared settings with etcd. Three members run on this machine, each of which writes to
 * disk before it replies, and one client talks to the leader. The servers and the client share two
 * cores, so the processor time of the servers matters as much as the request rates.
 */
import path from 'node:path'
import { root } from '../scripts/bootstrap.mjs'
import { type CoordinationSystem, startEtcd, startOurs } from './coordination-systems.ts'
import type { BenchOptions } from './options.ts'
import { outcomeOf } from './pairs.ts'
import { processorUs } from './processor-time.ts'
import { Report } from './report.ts'
import type { CoordinationLoad } from './roles/coordination-client.ts'

const LOADS = [
  { name: 'write_64', operation: 'write', inFlight: 64, target: '>= 1' },
  { name: 'write_1', operation: 'write', inFlight: 1, target: '>= 0.8' },
  { name: 'read_64', operation: 'read', inFlight: 64, target: '>= 2' },
] as const
const VALUES = { keys: 1_000, bytes: 100 }
const WARM_UP_SECONDS = 2

interface Measured {
  readonly rate: number
  /** The processor time per request in microseconds, summed over all members. */
  readonly cost: number
}

export async function benchCoordination({
  beside,
  only = '',
  runs,
  seconds,
}: BenchOptions): Promise<void> {
  const report = new Report('coordination')
  const other = beside === undefined ? 'etcd' : 'other'
  const theirs =
    beside === undefined ? await startEtcd() : await startOurs(path.resolve(root, beside))
  if (theirs === undefined)
    throw new Error(
      'install etcd-server, golang-go and golang-etcd-server-dev, or compare with --beside DIR',
    )
  const ours = await startOurs(root)
  try {
    for (const { inFlight, name, operation, target } of LOADS.filter(({ name: each }) =>
      each.includes(only),
    )) {
      const load = { ...VALUES, operation, inFlight, seconds }
      for (const system of [ours, theirs]) await system.rate({ ...load, seconds: WARM_UP_SECONDS })
      const measured = { ours: [] as Measured[], theirs: [] as Measured[] }
      for (let run = 0; run < runs; run++) {
        const order = run % 2 === 0 ? (['ours', 'theirs'] as const) : (['theirs', 'ours'] as const)
        for (const side of order)
          measured[side].push(await measure(side === 'ours' ? ours : theirs, load))
      }
      for (const [what, unit, aim] of [
        ['rate', 'requests/s', target],
        ['cost', 'us of the members', '-'],
      ] as const) {
        const outcome = outcomeOf({
          ours: measured.ours.map((each) => each[what]),
          theirs: measured.theirs.map((each) => each[what]),
        })
        report.pair(
          `${name}_${what}_vs_${other}`,
          unit,
          [`${name}_${what}`, `${name}_${what}_${other}`],
          outcome,
          aim,
        )
      }
    }
  } finally {
    await ours.stop()
    await theirs.stop()
  }
  report.print()
}

async function measure(
  { pids, rate }: CoordinationSystem,
  load: CoordinationLoad,
): Promise<Measured> {
  const usedUs = () => pids.reduce((sum, pid) => sum + processorUs(pid), 0)
  const beganMs = performance.now()
  const beforeUs = usedUs()
  const perSecond = await rate(load)
  return {
    rate: perSecond,
    cost: (usedUs() - beforeUs) / ((perSecond * (performance.now() - beganMs)) / 1000),
  }
}
