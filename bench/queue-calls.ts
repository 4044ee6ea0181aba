/**
 * Measures the latency of other calls at a node with a busy queue. A durable queue is compared with
 * an in-memory queue under the same load, which is half of the durable queue's maximum throughput.
 */
import type { BenchOptions } from './options.ts'
import { measurePairs } from './pairs.ts'
import { type QueueNodeSystem, role, startQueueNode, startSqliteNode } from './queue-systems.ts'
import { Report } from './report.ts'
import { type Role, startRole } from './role.ts'
import type { EchoProber } from './roles/echo-prober.ts'
import { quantile } from './statistics.ts'

const LOAD = { inFlight: 64, bytes: 100 }
const WARM_UP_SECONDS = 1.5
/** The minimum length of a run, so that it contains enough calls to compute a percentile. */
const SECONDS_MIN = 2

interface Probed {
  readonly system: QueueNodeSystem
  readonly prober: Role<EchoProber>
}

export async function benchQueueCalls({ runs, seconds: asked }: BenchOptions): Promise<void> {
  const report = new Report('queue-calls')
  const seconds = Math.max(SECONDS_MIN, asked)
  const memory = await probed(await startQueueNode(null))
  for (const synchronous of ['NORMAL', 'FULL'] as const) {
    const durable = await probed(await startSqliteNode(synchronous))
    const perSecond = (await durable.system.through({ ...LOAD, seconds: WARM_UP_SECONDS })) / 2
    const p99 = async ({ prober, system }: Probed): Promise<number> => {
      const working = system.through({ ...LOAD, seconds: seconds + 0.1, perSecond })
      const times = await prober.ask('time', { seconds })
      await working
      return quantile(times, 0.99)
    }
    for (const each of [durable, memory]) await p99(each)
    const name = `sqlite_${synchronous.toLowerCase()}`
    const outcome = await measurePairs(
      runs,
      () => p99(durable),
      () => p99(memory),
    )
    report.pair(
      `echo_p99_${name}_vs_memory`,
      'ms',
      [`echo_p99_${name}`, `echo_p99_memory_beside_${name}`],
      outcome,
      '<= 2',
    )
    report.note(`${name}: ${Math.round(perSecond).toLocaleString('en')} messages/s`)
    await stop(durable)
  }
  await stop(memory)
  report.print()
}

async function probed(system: QueueNodeSystem): Promise<Probed> {
  return { system, prober: await startRole<EchoProber>(role('echo-prober'), { url: system.url }) }
}

async function stop({ prober, system }: Probed): Promise<void> {
  await prober.stop()
  await system.stop()
}
