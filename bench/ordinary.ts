/**
 * Measures an ordinary application, which does little and has its database some milliseconds away,
 * beside DBOS, pg-boss and graphile-worker. bench/README.md describes the phases.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { createPostgresServer } from '../test/node/storage/postgres-server.ts'
import { packCheckout } from '../test/tooling/packed.ts'
import { residentMb } from './installed.ts'
import type { BenchOptions } from './options.ts'
import {
  type Application,
  installRole,
  type Site,
  startApplication,
} from './ordinary-contenders.ts'
import { measurePairs, outcomeOf } from './pairs.ts'
import { Report } from './report.ts'
import { summarize } from './statistics.ts'

/** The default for `--workflows`, and the most workflows that get runs. */
export const WORKFLOWS = 10
const ROUND_TRIPS_MS = [1, 10]
const RUNS_PER_SECOND = 3
/** The pause after an operation, in which the statements that follow its result can end. */
const PAUSE_MS = 50
/** The idle phase lasts this many times `--seconds`, so that by default it spans a minute. */
const IDLE_FACTOR = 4

type Pair = readonly [ours: Application, theirs: Application]
/** The applications that keep running. The first is MPREG. */
type Residents = readonly [...Pair, ...Application[]]

/** The samples of one measure. The n-th samples of two applications form a pair. */
type Samples = ReadonlyMap<Application, readonly number[]>

export async function benchOrdinary(options: BenchOptions): Promise<void> {
  const { runs, seconds, workflows = WORKFLOWS } = options
  const report = new Report('ordinary')
  await using stack = new AsyncDisposableStack()
  const program = installRole(stack.adopt(packCheckout(), (one) => one.remove()).folder)
  // The pools of all applications together may exceed the server's usual limit.
  const server = await createPostgresServer({ fsync: true, settings: ['max_connections=200'] })
  stack.defer(() => server.dispose())
  await server.start()

  const residentsAt = new Map<string, Residents>()
  for (const roundTripMs of ROUND_TRIPS_MS) {
    const busyWorkflows = Math.min(workflows, WORKFLOWS)
    const site = { program, serverUrl: server.url, roundTripMs, workflows, busyWorkflows }
    const distance = `${roundTripMs}ms`
    await measureIdleCalls(report, `${distance}_idle_call`, site, runs)
    const start = (system: Application['system']) => startApplication(stack, site, system)
    const pair = [await start('mpreg'), await start('dbos')] as const
    const residents = [...pair, await start('pg_boss'), await start('graphile_worker')] as const
    residentsAt.set(distance, residents)
    // The warm-up has the usual pace, because a burst would fill the pools of connections.
    await measurePaced(residents, WORKFLOWS / RUNS_PER_SECOND)
    await measureTurns(report, `${distance}_one_step`, pair, { runs, steps: 1 })
    await measureTurns(report, `${distance}_five_steps`, pair, { runs, steps: 5 })
    const { times, usage } = await measurePaced(residents, seconds)
    compare(report, `${distance}_paced_time`, 'ms', times)
    reportUsage(report, `${distance}_paced`, usage)
  }

  // The pools of `pg` close a connection after ten idle seconds.
  await sleep(seconds * 1000)
  const idleSeconds = seconds * IDLE_FACTOR
  const idle = Array.from(residentsAt, async ([distance, residents]) => {
    const usage = await measureUsage(residents, () => sleep(idleSeconds * 1000))
    return { distance, usage }
  })
  for (const { distance, usage } of await Promise.all(idle))
    reportUsage(report, `${distance}_idle`, usage)

  report.note(`Each application has ${workflows} workflows.`)
  report.note("A ratio is MPREG's figure divided by the peer's.")
  report.print()
}

async function measureIdleCalls(
  report: Report,
  phase: string,
  site: Site,
  runs: number,
): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const pair = [
    await startApplication(stack, site, 'mpreg_work'),
    await startApplication(stack, site, 'graphile_run_once'),
  ] as const
  const connections = await measureTurns(report, phase, pair, { runs, steps: 0 })
  compare(report, `${phase}_connections`, 'opened', connections)
  compare(report, `${phase}_memory`, 'MB', await memoryOf(pair))
}

/**
 * Reports the time and the statements of single operations, which two applications do in turn.
 * @returns The number of connections that each operation opened.
 */
async function measureTurns(
  report: Report,
  phase: string,
  pair: Pair,
  { runs, steps }: { readonly runs: number; readonly steps: number },
): Promise<Samples> {
  const statements = new Map(pair.map((one) => [one, [] as number[]]))
  const connections = new Map(pair.map((one) => [one, [] as number[]]))
  async function measure(application: Application): Promise<number> {
    const { proxy, role } = application
    await sleep(PAUSE_MS)
    proxy.reset()
    const ms = await role.ask('once', steps)
    statements.get(application)?.push(proxy.statements)
    connections.get(application)?.push(proxy.connections)
    return ms
  }
  const [ours, theirs] = pair
  for (const { role } of pair) await role.ask('once', steps)
  const times = await measurePairs(
    runs,
    () => measure(ours),
    () => measure(theirs),
  )
  const names = [`${phase}_time_${ours.system}`, `${phase}_time_${theirs.system}`] as const
  report.pair(`${phase}_time_vs_${theirs.system}`, 'ms', names, times, '')
  compare(report, `${phase}_statements`, 'statements', statements)
  return connections
}

/** All applications work at once, but their runs start at different moments. */
async function measurePaced(
  residents: Residents,
  seconds: number,
): Promise<{ readonly times: Samples; readonly usage: Usage }> {
  const length = Math.ceil(seconds * RUNS_PER_SECOND)
  const times = new Map<Application, number[]>(residents.map((one) => [one, []]))
  const usage = await measureUsage(residents, async (application) => {
    const offset = residents.indexOf(application) / residents.length
    const startsMs = Array.from({ length }, (_, run) => ((run + offset) * 1000) / RUNS_PER_SECOND)
    const [ms] = await Promise.all([application.role.ask('paced', startsMs), sleep(seconds * 1000)])
    times.set(application, ms)
  })
  return { times, usage }
}

type Usage = Readonly<Record<'statements' | 'connections' | 'memory', Samples>>

/** Counts what each application uses until its own activity has ended. */
async function measureUsage(
  residents: Residents,
  activity: (application: Application) => Promise<void>,
): Promise<Usage> {
  const used = await Promise.all(
    residents.map(async (application) => {
      const { proxy } = application
      proxy.reset()
      const beganMs = performance.now()
      await activity(application)
      const rate = (proxy.statements * 1000) / (performance.now() - beganMs)
      return { application, rate, peak: proxy.peakConnections }
    }),
  )
  return {
    statements: new Map(used.map(({ application, rate }) => [application, [rate]])),
    connections: new Map(used.map(({ application, peak }) => [application, [peak]])),
    memory: await memoryOf(residents),
  }
}

async function memoryOf(applications: readonly Application[]): Promise<Samples> {
  const memory = new Map<Application, number[]>()
  for (const one of applications) memory.set(one, [await residentMb(one.role.pid)])
  return memory
}

function reportUsage(report: Report, phase: string, usage: Usage): void {
  compare(report, `${phase}_statements`, 'statements/s', usage.statements)
  compare(report, `${phase}_connections`, 'open at most', usage.connections)
  compare(report, `${phase}_memory`, 'MB', usage.memory)
}

/** Reports the samples of each application, and the ratio of the first to each other one. */
function compare(report: Report, measure: string, unit: string, samples: Samples): void {
  let ours: readonly number[] | undefined
  for (const [{ system }, values] of samples) {
    report.result(`${measure}_${system}`, unit, summarize(values))
    if (ours === undefined) ours = values
    else report.ratio(`${measure}_vs_${system}`, outcomeOf({ ours, theirs: values }).ratio, '')
  }
}
