/**
 * Measures the diagnosis of generated faults in dependencies, open work, resources, logins and the
 * database. Half of the seeds have a rolling deploy under new names. Every fourth seed is a
 * control, with a harmless surge or deploy instead of a fault.
 *
 *     node test/observe/diagnosis/causes.ts --seeds 200   # each mistake, then the totals
 *     node test/observe/diagnosis/causes.ts --first 7 --seeds 1 --all
 */
import { parseArgs } from 'node:util'
import { createSeededRandom } from '../../../src/core/base/index.ts'
import { type AppPlan, FAULTS, type FaultName, ReplicaApp } from './replica-app.ts'

interface Plan extends AppPlan {
  /** Visits per second, before and after the event. */
  readonly rates: readonly [number, number]
  /** When the deploy begins, in seconds after the event, and how long each replica takes. */
  readonly deploy: { readonly at: number; readonly stepSeconds: number } | undefined
}

export interface CauseResult extends Plan {
  readonly seed: number
  /** From the fault until its problem stood first and stayed there. */
  readonly firstAfterSeconds: number | undefined
  readonly summary: string | undefined
  readonly namesDeploy: boolean
  /** A sentence that blames a change which did not bring the fault. */
  readonly wrongBlame: string | undefined
  /** A warning before the fault, or at any time in a control. */
  readonly falseWarning: string | undefined
}

/** The time that the diagnosis has after the fault, or after the end of a later deploy. */
const DEADLINE_SECONDS = 90
const HELD_SECONDS = 10
const BASELINE_SECONDS = 70

function planOf(seed: number): Plan {
  const random = createSeededRandom(`cause ${seed}`, () => 0)
  const between = (low: number, high: number): number => low * (high / low) ** random.next()
  const fault = seed % 4 === 0 ? undefined : random.pick(Object.keys(FAULTS) as FaultName[])
  const hasDeploy = random.next() < 0.5
  const isOnlyInNewRelease =
    hasDeploy && fault !== undefined && FAULTS[fault].isInCode && random.next() < 0.6
  const stepSeconds = 8 + random.int(13)
  // An innocent deploy ends shortly before the fault, or begins shortly after it.
  const innocentAt = random.pick([
    -3 * stepSeconds - 10 - random.int(30),
    20 + random.int(20),
  ]) as number
  const at = fault === undefined ? -random.int(60) : innocentAt
  const rate = between(3, 6)
  const surges = fault === undefined && (!hasDeploy || random.next() < 0.7)
  return {
    ...{ fault, isOnlyInNewRelease, size: between(3, 30), usualMs: between(8, 100) },
    rates: [rate, surges ? rate * between(3, 6) : rate],
    deploy: hasDeploy ? { at: isOnlyInNewRelease ? 0 : at, stepSeconds } : undefined,
  }
}

function continueDeploy(app: ReplicaApp, { deploy }: Plan, now: number): void {
  if (deploy === undefined) return
  const step = (now - deploy.at) / deploy.stepSeconds
  if ([0, 1, 2].includes(step)) void app.startReplica(4 + step)
  if ([1, 2, 3].includes(step)) void app.fabric.stopping(step)
}

export async function runCause(seed: number): Promise<CauseResult> {
  const plan = planOf(seed)
  const { at = 0, stepSeconds = 0 } = plan.deploy ?? {}
  const app = await ReplicaApp.start(seed, plan)
  using fabric = app.fabric
  const deadline = Math.max(0, at + 3 * stepSeconds) + DEADLINE_SECONDS
  const says = plan.fault && FAULTS[plan.fault].says
  const namesDeploy = (text = '') => plan.isOnlyInNewRelease && /started with release r2/.test(text)
  let [summary, wrongBlame, falseWarning]: (string | undefined)[] = []
  let firstAt: number | undefined
  let now = Math.min(0, at) - BASELINE_SECONDS - (seed % 10)
  for (; now <= (firstAt === undefined ? deadline : firstAt + HELD_SECONDS); now++) {
    continueDeploy(app, plan, now)
    await app.second(now, plan.rates[now < 0 ? 0 : 1])
    const problems = fabric.problems(0)
    summary = problems[0]?.summary
    firstAt = says?.test(summary ?? '') ? (firstAt ?? now) : undefined
    wrongBlame ??= problems.find(
      (one) => /after a change/.test(one.summary) && !namesDeploy(one.summary),
    )?.summary
    if (now < 0 || says === undefined)
      falseWarning ??= problems.find(({ severity }) => severity !== 'info')?.summary
  }
  const found = { summary, wrongBlame, falseWarning, namesDeploy: namesDeploy(summary) }
  return { seed, ...plan, ...found, firstAfterSeconds: firstAt }
}

export function totalsOf(results: readonly CauseResult[]) {
  const faults = results.filter(({ fault }) => fault !== undefined)
  const controls = results.filter(({ fault }) => fault === undefined)
  const seconds = faults.flatMap((one) => one.firstAfterSeconds ?? []).sort((a, b) => a - b)
  return {
    faults: faults.length,
    first: seconds.length,
    medianSeconds: seconds[seconds.length >> 1],
    broughtByDeploy: faults.filter((one) => one.isOnlyInNewRelease).length,
    deployNamed: faults.filter((one) => one.namesDeploy).length,
    withInnocentDeploy: results.filter((one) => one.deploy && !one.isOnlyInNewRelease).length,
    wrongBlame: results.filter((one) => one.wrongBlame).length,
    warnedBeforeFault: faults.filter((one) => one.falseWarning).length,
    controls: controls.length,
    controlsWarned: controls.filter((one) => one.falseWarning).length,
  }
}

export function mistakesIn(result: CauseResult): string[] {
  const { falseWarning, fault, firstAfterSeconds, summary, wrongBlame } = result
  return [
    fault !== undefined && firstAfterSeconds === undefined && `missed: ${summary}`,
    result.isOnlyInNewRelease && !result.namesDeploy && `no deploy named: ${summary}`,
    wrongBlame !== undefined && `wrong change: ${wrongBlame}`,
    falseWarning !== undefined && `false warning: ${falseWarning}`,
  ].filter((one) => one !== false)
}

if (import.meta.main) {
  const { values } = parseArgs({
    options: {
      seeds: { type: 'string', default: '200' },
      first: { type: 'string', default: '1' },
      all: { type: 'boolean', default: false },
    },
  })
  const results: CauseResult[] = []
  for (let index = 0; index < Number(values.seeds); index++) {
    const result = await runCause(Number(values.first) + index)
    const { deploy, fault = 'control', firstAfterSeconds, seed, size, summary } = result
    const drawn = `seed ${seed}, ${fault} ${size.toFixed(1)}x${deploy ? `, deploy at ${deploy.at} s` : ''}`
    const lines = [
      ...mistakesIn(result),
      ...(values.all ? [`${firstAfterSeconds} s: ${summary}`] : []),
    ]
    for (const line of lines) console.log(`${drawn}: ${line}`)
    results.push(result)
  }
  console.log(totalsOf(results), `${Math.round(process.cpuUsage().user / 1e6)} s of processor time`)
}
