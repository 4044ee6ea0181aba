/**
 * Measures workflows in three parts: steps in PostgreSQL beside DBOS and with encryption, what
 * waiting runs cost a node, and whether a step gets more expensive in a long run. The variables
 * WAITING and LONG_STEPS make the last two parts smaller.
 */
import { Pool } from 'pg'
import { createPostgresServer } from '../test/node/storage/postgres-server.ts'
import { type NodeVariant, UNMONITORED } from './node.ts'
import type { BenchOptions } from './options.ts'
import { measurePairs, outcomeOf } from './pairs.ts'
import { makeFolder, role } from './queue-systems.ts'
import { Report } from './report.ts'
import { type Role, startRole } from './role.ts'
import type { WorkflowNode, WorkflowStorage } from './roles/workflow-node.ts'
import { summarize } from './statistics.ts'
import type { WorkflowLoad } from './workflow-load.ts'

const WAITING = Number(process.env.WAITING ?? 100_000)
const LONG_STEPS = Number(process.env.LONG_STEPS ?? 1_000)
const IN_FLIGHT = 64
const WARM_UP_SECONDS = 4
const STARTS_MAX = 3
const LONG_RUNS_MAX = 6
/** A sleep of less than 100 ms would keep its worker, and this one must suspend the run. */
const SLEEP_MS = 120

interface Contender extends NodeVariant {
  readonly name: string
  readonly role: string
}

interface Comparison {
  readonly ours: Contender
  readonly theirs: Contender
  readonly aim: string
}

const MPREG: Contender = { name: 'mpreg', role: 'workflow-node' }
const WITH_DBOS: Comparison = {
  ours: MPREG,
  theirs: { name: 'dbos', role: 'dbos-workflows' },
  aim: '>= 7',
}
const WITH_ENCRYPTION: Comparison = {
  ours: { ...MPREG, name: 'encrypted', encrypted: true },
  theirs: { ...MPREG, name: 'plain' },
  aim: '>= 0.9',
}

export async function benchWorkflows(options: BenchOptions): Promise<void> {
  const report = new Report('workflows')
  const wanted = (options.only ?? '').split(',')
  const isWanted = (name: string): boolean => wanted.some((part) => name.includes(part))
  const loads = [IN_FLIGHT, 1].filter((inFlight) => isWanted(`dbos_${inFlight}`))
  if (loads.length > 0) await compareSteps(report, WITH_DBOS, loads, options)
  if (isWanted('encryption')) await compareSteps(report, WITH_ENCRYPTION, [IN_FLIGHT], options)
  if (options.beside !== undefined && isWanted('beside')) {
    const theirs = { name: 'beside', role: 'workflow-node', checkout: options.beside }
    await compareSteps(report, { ours: MPREG, theirs, aim: 'about 1' }, [IN_FLIGHT], options)
  }
  if (isWanted('waiting')) await measureWaiting(report, options)
  if (isWanted('long')) await measureLongRuns(report, options)
  report.print()
}

async function compareSteps(
  report: Report,
  pair: Comparison,
  loads: readonly number[],
  { monitoringCost, runs, seconds }: BenchOptions,
): Promise<void> {
  const server = await createPostgresServer({ fsync: true })
  await server.start()
  const roles: Role<WorkflowLoad>[] = []
  try {
    const admin = new Pool({ connectionString: server.url })
    async function start({
      name: _,
      role: file,
      ...variant
    }: Contender): Promise<Role<WorkflowLoad>> {
      const database = `bench_${roles.length}`
      await admin.query(`CREATE DATABASE ${database}`)
      const databaseUrl = server.url.replace(/postgres$/, database)
      const started = await startRole<WorkflowLoad>(role(file), { databaseUrl, ...variant })
      roles.push(started)
      return started
    }
    const ours = await start(pair.ours)
    const theirs = await start(pair.theirs)
    const unmonitored = monitoringCost ? await start({ ...pair.ours, ...UNMONITORED }) : undefined
    await admin.end()
    for (const inFlight of loads) {
      for (const one of roles) await one.ask('throughput', { inFlight, seconds: WARM_UP_SECONDS })
      const measure = (one: Role<WorkflowLoad>) => async () => {
        const rate = await one.ask('throughput', { inFlight, seconds })
        return inFlight === 1 ? 1000 / rate : rate
      }
      report.pair(
        `${pair.ours.name}_vs_${pair.theirs.name}_${inFlight}`,
        inFlight === 1 ? 'ms/step' : 'steps/s',
        [`${pair.ours.name}_${inFlight}`, `${pair.theirs.name}_${inFlight}`],
        await measurePairs(
          runs,
          measure(ours),
          measure(theirs),
          unmonitored && measure(unmonitored),
        ),
        inFlight === 1 ? '<= 1' : pair.aim,
      )
    }
  } finally {
    await Promise.all(roles.map((one) => one.stop()))
    await server.dispose()
  }
}

async function measureWaiting(report: Report, { runs }: BenchOptions): Promise<void> {
  const [full, empty] = [makeFolder(), makeFolder()]
  const added = { ms: [] as number[], megabytes: [] as number[] }
  try {
    const filled = await onSqlite(full.folder, async (node) => {
      await node.ask('fill', WAITING)
      return node.ask('reachableBytes', undefined)
    })
    // This start creates the tables, which the other node has too when it is measured.
    const idle = await onSqlite(empty.folder, (node) => node.ask('reachableBytes', undefined))
    for (let start = 0; start < Math.min(runs, STARTS_MAX); start++) {
      const without = await onSqlite(empty.folder, costsOf)
      const { bytes, ms } = await onSqlite(full.folder, async (node) => {
        const costs = await costsOf(node)
        const woken = await node.ask('wake', 3 * start)
        if (woken !== 1) throw new Error(`one run got a signal, but ${woken} ran after the start`)
        return costs
      })
      added.ms.push(ms - without.ms)
      added.megabytes.push((bytes - without.bytes) / 1e6)
    }
    report.result('waiting_added_start', 'ms', summarize(added.ms))
    report.result('waiting_added_resident', 'MB', summarize(added.megabytes))
    report.result('waiting_added_heap_before_restart', 'MB', summarize([(filled - idle) / 1e6]))
    report.note(`${WAITING} waiting runs. The limits for 100,000 are 1,000 ms and 50 MB.`)
  } finally {
    full.remove()
    empty.remove()
  }
}

async function costsOf(node: Role<WorkflowNode>) {
  const ms = await node.ask('startMs', undefined)
  // The load gives the node time for what it reads in the background after its start.
  await node.ask('throughput', { inFlight: 1, seconds: 2 })
  return { ms, bytes: await node.ask('residentBytes', { collect: true }) }
}

async function measureLongRuns(report: Report, { runs }: BenchOptions): Promise<void> {
  const { folder, remove } = makeFolder()
  const lengths = [LONG_STEPS, Math.ceil(LONG_STEPS / 10)] as const
  await onSqlite(folder, async (node) => {
    await node.ask('throughput', { inFlight: 1, seconds: WARM_UP_SECONDS })
    for (const sleepMs of [undefined, SLEEP_MS]) {
      const kind = sleepMs === undefined ? 'step' : 'step_and_sleep'
      const costs = lengths.map((): Record<'ms' | 'processorMs', number>[] => [])
      // A run that sleeps takes minutes, and averages over many steps by itself.
      for (let run = 0; run < (sleepMs === undefined ? Math.min(runs, LONG_RUNS_MAX) : 1); run++)
        for (const [at, steps] of lengths.entries())
          costs[at]?.push(await node.ask('stepCost', { steps, sleepMs }))
      for (const [field, name] of [
        ['ms', kind],
        ['processorMs', `${kind}_processor`],
      ] as const) {
        const [ours = [], theirs = []] = costs.map((all) => all.map((cost) => cost[field]))
        report.pair(
          `${name}_${lengths.join('_vs_')}`,
          'ms/step',
          [`${name}_${lengths[0]}`, `${name}_${lengths[1]}`],
          outcomeOf({ ours, theirs }),
          'about 1',
        )
      }
    }
  }).finally(remove)
}

async function onSqlite<T>(dataDir: string, use: (node: Role<WorkflowNode>) => Promise<T>) {
  const storage: WorkflowStorage = { persistenceConfig: { mode: 'sqlite', dataDir } }
  const node = await startRole<WorkflowNode>(role('workflow-node'), storage, ['--expose-gc'])
  try {
    const result = await use(node)
    await node.ask('end', undefined)
    return result
  } finally {
    await node.stop()
  }
}
