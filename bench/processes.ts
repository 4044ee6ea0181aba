/**
 * Two processes beside one: the calls of one connection to a function that takes 1 ms of processor time.
 *
 * The client shares the cores. So the ratio can reach 2 only if a call costs little besides its function; that overhead is measured too.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { createPortAllocator } from '../src/transport/index.ts'
import type { BenchOptions } from './options.ts'
import { measurePairs } from './pairs.ts'
import { processorUs } from './processor-time.ts'
import { Report } from './report.ts'
import { startRole } from './role.ts'
import type { SpinClient } from './roles/spin-client.ts'
import { summarize } from './statistics.ts'

const IN_FLIGHT = 64
const FUNCTION_US = 1_000
/** The compiler needs some thousand calls, which take as many milliseconds here. */
const WARM_UP_SECONDS = 8
/** A run holds few calls, and at its end one process waits for the other. */
const SECONDS_MIN = 2

const PROGRAM = fileURLToPath(new URL('./roles/spinning-program.ts', import.meta.url))
const MPREG = fileURLToPath(new URL('../bin/mpreg', import.meta.url))

export async function benchProcesses({ runs, seconds }: BenchOptions): Promise<void> {
  const report = new Report('processes')
  const ports = createPortAllocator()
  // The second one is followed by the ports of its processes.
  const [alonePort = 0, sharedPort = 0] = await ports.allocateMany(4, 'testing')
  const one = await startContender([PROGRAM], alonePort, 1)
  const two = await startContender([MPREG, 'run', PROGRAM, '--processes', '2'], sharedPort, 2)
  try {
    for (const contender of [one, two]) await contender.warmUp()
    const runSeconds = Math.max(SECONDS_MIN, seconds)
    const outcome = await measurePairs(
      runs,
      () => two.measure(runSeconds),
      () => one.measure(runSeconds),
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
  /** For each run: processor time of a call beyond its function, in all processes and their supervisor. */
  const overheadUs: number[] = []
  const clientUs: number[] = []

  return {
    overheadUs,
    clientUs,
    warmUp: () => client.ask('calls', { inFlight: IN_FLIGHT, seconds: WARM_UP_SECONDS }),
    async measure(seconds: number): Promise<number> {
      const [serverBefore, clientBefore] = [serverUs(), processorUs(client.pid)]
      const calls = await client.ask('calls', { inFlight: IN_FLIGHT, seconds })
      overheadUs.push((serverUs() - serverBefore) / calls.count - FUNCTION_US)
      clientUs.push((processorUs(client.pid) - clientBefore) / calls.count)
      return calls.count / calls.seconds
    },
    async stop(): Promise<void> {
      await client.stop()
      if (server.kill('SIGTERM')) await once(server, 'exit')
    },
  }
}
