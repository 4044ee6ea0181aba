/**
 * Compares two processes with one, using calls over a single connection to a function that takes 1
 * ms of processor time.
 *
 * The client shares the cores with the server, so the ratio can reach 2 only if a call adds little
 * overhead to its function. That overhead is measured too.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { createPortAllocator } from '../src/core/transport/index.ts'
import type { BenchOptions } from './options.ts'
import { measurePairs } from './pairs.ts'
import { processorUs } from './processor-time.ts'
import { Report } from './report.ts'
import { startRole } from './role.ts'
import type { SpinClient, SpinLoad } from './roles/spin-client.ts'
import { summarize } from './statistics.ts'

const FUNCTION_US = 1_000
/**
 * The JIT compiler needs many calls. The calls of the second load take just long enough to be
 * distributed between processes.
 */
const WARM_UP: readonly SpinLoad[] = [
  { calls: 30_000, us: 0 },
  { calls: 20_000, us: 300 },
]
/**
 * The minimum number of calls in a run. Runs must be long, because at the end of each one process
 * waits for the other.
 */
const CALLS_MIN = 3_000

const PROGRAM = fileURLToPath(new URL('./roles/spinning-program.ts', import.meta.url))
const MPREG = fileURLToPath(new URL('../bin/mpreg', import.meta.url))

export async function benchProcesses({ runs, seconds }: BenchOptions): Promise<void> {
  const report = new Report('processes')
  const ports = createPortAllocator()
  // The ports after `sharedPort` are reserved for the individual processes behind it.
  const [alonePort = 0, sharedPort = 0] = await ports.allocateMany(4, 'testing')
  const one = await startContender([PROGRAM], alonePort, 1)
  const two = await startContender([MPREG, 'run', PROGRAM, '--processes', '2'], sharedPort, 2)
  try {
    for (const contender of [one, two]) await contender.warmUp()
    const calls = Math.max(CALLS_MIN, Math.round((seconds * 1e6) / FUNCTION_US))
    const outcome = await measurePairs(
      runs,
      () => two.measure(calls),
      () => one.measure(calls),
    )
    report.pair('two_vs_one', 'calls/s', ['two_processes', 'one_process'], outcome, '>= 1.8')
    for (const [name, { clientUs, overheadUs }] of Object.entries({ two, one })) {
      report.result(`overhead_of_call_${name}`, 'us', summarize(overheadUs))
      report.result(`client_cost_of_call_${name}`, 'us', summarize(clientUs))
    }
    report.print()
  } finally {
    await Promise.all([one.stop(), two.stop()])
  }
}

async function startContender(args: readonly string[], port: number, count: number) {
  const server = spawn(process.execPath, [...args, `${port}`], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const printed: number[] = []
  for await (const line of createInterface(server.stdout))
    if (printed.push(Number(line)) === count) break
  if (printed.length < count) throw new Error(`${args.join(' ')} has not started`)
  const pids = [...new Set([server.pid as number, ...printed])]
  const serverUs = (): number => pids.reduce((sum, pid) => sum + processorUs(pid), 0)
  const client = await startRole<SpinClient>(new URL('./roles/spin-client.ts', import.meta.url), {
    url: `ws://127.0.0.1:${port}`,
  })
  /**
   * The overhead per call in each run: the processor time of all processes and their supervisor,
   * minus the time of the function itself.
   */
  const overheadUs: number[] = []
  const clientUs: number[] = []

  return {
    overheadUs,
    clientUs,
    async warmUp(): Promise<void> {
      for (const load of WARM_UP) await client.ask('throughput', load)
    },
    async measure(calls: number): Promise<number> {
      const [serverBefore, clientBefore] = [serverUs(), processorUs(client.pid)]
      const rate = await client.ask('throughput', { calls, us: FUNCTION_US })
      overheadUs.push((serverUs() - serverBefore) / calls - FUNCTION_US)
      clientUs.push((processorUs(client.pid) - clientBefore) / calls)
      return rate
    },
    async stop(): Promise<void> {
      await client.stop()
      if (server.kill('SIGTERM')) await once(server, 'exit')
    },
  }
}
