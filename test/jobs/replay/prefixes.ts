/** Runs generated programs through their faults, and replays each prefix of each history. */
import { deepStrictEqual, ok } from 'node:assert/strict'
import type { Node, RunContext } from '../../../src/index.ts'
import { exportRun, type RunExport, replay } from '../../../src/testing.ts'
import { generateCase } from '../workflows/generated/cases.ts'
import { CASE_SIZE } from '../workflows/generated/explore.ts'
import { FEATURES, featuresOf } from '../workflows/generated/features.ts'
import { Observations } from '../workflows/generated/observations.ts'
import { isRefusedLoser } from '../workflows/generated/places.ts'
import { compile, type Input, printProgram } from '../workflows/generated/source.ts'
import { runCase } from '../workflows/generated/trial.ts'
import { observed, WORKFLOW } from '../workflows/generated/workers.ts'
import { type OpenWorld, pause, simulated, type World } from '../workflows/generated/worlds.ts'

/** After these deploys, the code no longer has the path that some of the runs have taken. */
const WITH_ALL_PATHS = FEATURES.filter((feature) => !feature.includes('removal'))

/** Resolves with the numbers of runs and of prefixes. */
export async function replayPrefixes(seed: number): Promise<{ runs: number; prefixes: number }> {
  const runs = await historiesOf(seed)
  let prefixes = 0
  for (const run of runs)
    for (const prefix of [run, ...run.records.map((_, length) => prefixOf(run, length))]) {
      const before = structuredClone(prefix)
      let stepsRun = 0
      const report = await replay(prefix, (node) => defineGenerated(node, () => stepsRun++))
      const { differences, ending, warnings } = report
      const { part } = JSON.parse(String(run.input)) as Input
      const place = `seed ${seed}, ${run.id} after ${prefix.records.length} records: ${printProgram(part)}`
      const remarks = [...differences, ...warnings]
      ok(
        remarks.every(({ message }) => isRefusedLoser(part, message)),
        `${JSON.stringify(report)}\n${place}`,
      )
      ok(stepsRun === 0, `a step has run in ${place}`)
      // A run that has completed on the first release may lack a last step behind `patched`.
      const hasAllSteps = report.steps.every(({ state }) => state !== 'new')
      if (prefix.state === 'completed' && hasAllSteps)
        ok(/as the run did/.test(ending), `${ending}\n${place}`)
      deepStrictEqual(prefix, before)
      prefixes++
    }
  return { runs: runs.length, prefixes }
}

async function historiesOf(seed: number): Promise<RunExport[]> {
  const runs: RunExport[] = []
  const exporting: OpenWorld = async (...given) => {
    const world = await simulated(...given)
    const settle = async <T>(trial: Promise<T>) => {
      const result = await world.settle(trial)
      runs.push(...(await world.settle(exportAll(world.node(1) as Node, world.env))))
      return result
    }
    return { ...world, settle }
  }
  const features = featuresOf(seed, WITH_ALL_PATHS)
  const given = generateCase(seed, CASE_SIZE, { features })
  const [violation] = await runCase(exporting, given)
  if (violation) throw violation
  // A run that has completed without a step has kept nothing, not even its input.
  return runs.filter(({ input }) => input !== undefined)
}

async function exportAll(node: Node, env: World['env']): Promise<RunExport[]> {
  const runs: RunExport[] = []
  for (const id of await idsOf(node, env)) runs.push(await exportRun(node, WORKFLOW, id))
  return runs
}

async function idsOf(node: Node, env: World['env']): Promise<string[]> {
  for (let tries = 1; ; tries++) {
    try {
      const { incomplete, jobs } = await node.jobs.list(`workflow.${WORKFLOW}`, { limit: 500 })
      ok(incomplete === undefined, incomplete)
      return jobs.map(({ job_id }) => job_id)
    } catch (error) {
      // When the case ends, the queue may be in a merge, or its node may just have restarted.
      if (tries === 60) throw error
      await pause(env, 1_000)
    }
  }
}

/** Returns the run as it was when it had this many records. */
function prefixOf(run: RunExport, length: number): RunExport {
  // The first record of a continuation has its input, and is stored together with the restart.
  const records = run.records.slice(0, Math.max(length, Number(!!run.records[0]?.generation)))
  const { at: now, retry } = run.records[length] as RunExport['records'][number]
  const used = Math.max(-1, ...records.map(({ signal = -1 }) => signal))
  const arrived = run.signals.findLastIndex(({ at }) => at <= now)
  const { 'x-mpreg-job-retry': _, ...headers } = run.headers
  return {
    ...run,
    state: 'running',
    result: null,
    error: null,
    exported_at: now,
    headers: retry === undefined ? headers : { ...headers, 'x-mpreg-job-retry': retry },
    records,
    signals: run.signals.slice(0, Math.max(used, arrived) + 1),
  }
}

function defineGenerated(node: Node, onStep: () => void): void {
  const define = (run: RunContext, text: string) => {
    const input = JSON.parse(text) as Input
    const { generation = 0, part } = input
    const next = JSON.stringify({ ...input, generation: generation + 1 })
    const started = (promise: unknown) => promise
    return compile(part)(
      observed(run, { observations: new Observations(), generation, now: () => 0 }),
      { self: WORKFLOW, release: 2, generation, next, work: () => onStep, started },
    )
  }
  node.workflow(WORKFLOW, define)
}
