/** Plays one case on a stage: healthy traffic, then its steps, with a look at every second. */
import { createSeededRandom } from '../../../../src/core/base/index.ts'
import { allInstancesOf, type Case, type CaseId } from './draw-case.ts'
import type { Tally } from './program.ts'
import type { Sight, Stage } from './stage.ts'
import { isEntry, type Service } from './system.ts'

/** What was seen from `at` on, in seconds since the first step. Healthy time is negative. */
export interface Look extends Sight {
  readonly at: number
}

/** What each service has served in some time. */
export type Tallies = Readonly<Record<string, Tally>>

export interface Run extends CaseId {
  /** There is one look for each change of the sight. */
  readonly looks: readonly Look[]
  readonly endedAt: number
  readonly healthy: Tallies
  readonly faulty: Tallies
}

/** @param onSecond Called after each look, with its time. */
export async function play(
  played: Case,
  stage: Stage,
  onSecond?: (at: number) => void,
): Promise<Run> {
  const { faultySeconds, form, healthySeconds, kind, seed } = played
  const factors = new Map<string, number>()
  const beginMs = stage.nowMs() + 1000 * healthySeconds
  const now = (): number => (stage.nowMs() - beginMs) / 1000
  const looks: Look[] = []
  let lastText = ''
  let failure: { readonly error: unknown } | undefined

  /** Users arrive independently of each other, and of how the system answers. */
  function sendUsers(entry: Service): void {
    const random = createSeededRandom(`${seed} ${entry.name}`, () => 0)
    const next = (): void => {
      const perSecond = entry.usersPerSecond * (factors.get(entry.name) ?? 1)
      stage.after((-1000 * Math.log(1 - random.next())) / perSecond, () => {
        next()
        stage.visit(entry, 1 + random.int(1_000)).catch(() => {})
      })
    }
    next()
  }

  async function takeSteps(): Promise<void> {
    for (const step of played.steps) {
      if (step.do === 'multiplyUsers') factors.set(step.entry, step.factor)
      else if (step.do === 'wait') await new Promise<void>((done) => stage.after(step.ms, done))
      else await stage.apply(step)
    }
  }

  async function watchUntil(endAt: number): Promise<Tallies> {
    const before = stage.tallies()
    while (Math.round(now()) < endAt) {
      await stage.pass(1000 * (Math.round(now()) + 1 - now()))
      if (failure !== undefined) throw failure.error
      const sight = await stage.look()
      const text = sight === undefined ? lastText : textOf(sight)
      if (sight !== undefined && text !== lastText) looks.push({ at: Math.round(now()), ...sight })
      lastText = text
      onSecond?.(Math.round(now()))
    }
    return talliesBetween(played, before, stage.tallies())
  }

  for (const entry of played.system.services.filter(isEntry)) sendUsers(entry)
  const healthy = await watchUntil(0)
  takeSteps().catch((error: unknown) => {
    failure = { error }
  })
  const faulty = await watchUntil(faultySeconds)
  return { seed, form, kind, looks, endedAt: Math.round(now()), healthy, faulty }
}

/** Leaves out what changes at every look, such as the time of the last confirmation. */
function textOf({ alerts, pages, problems }: Sight): string {
  const read = problems.map(({ evidence: _, last_at: __, work: ___, ...others }) => others)
  return JSON.stringify([read, alerts.map(({ problem_id }) => problem_id), pages?.length])
}

function talliesBetween(
  played: Case,
  before: ReadonlyMap<string, Tally>,
  after: ReadonlyMap<string, Tally>,
): Tallies {
  const services = Map.groupBy(allInstancesOf(played), ({ service }) => service)
  const entries = services.entries().map(([service, instances]) => {
    const added = (key: keyof Tally): number =>
      instances.reduce(
        (sum, { name }) => sum + (after.get(name)?.[key] ?? 0) - (before.get(name)?.[key] ?? 0),
        0,
      )
    return [
      service,
      { begun: added('begun'), succeeded: added('succeeded'), sumMs: added('sumMs') },
    ]
  })
  return Object.fromEntries(entries)
}
