/**
 * Follows each surge that a finding reports to its origin. The judge of a subject sees only that
 * subject, so the way upstream is read from the history of the cluster, while the finding lasts.
 */
import { callingWork, type Env, labelWithin } from '../../../core/base/index.ts'
import { type Finding, WORK_INTERVAL_SECONDS } from '../../../core/telemetry/index.ts'
import { hasServices, type WorkSubject } from '../../../core/wire/index.ts'
import {
  type CountHistory,
  Flows,
  flowEndOf,
  followSurge,
  hasGrown,
  Inquiries,
  type StepCounts,
  type SurgeOrigin,
  withOrigin,
} from '../../../observe/diagnosis/index.ts'
import type { TimeRange } from '../../../observe/http-api/index.ts'
import type { NodeProblems } from '../../diagnosis/index.ts'
import { floorTo } from '../work/work-history.ts'
import type { FabricWork } from './fabric-work.ts'

interface SurgeFindingsDeps {
  readonly env: Env
  readonly clusterId: string
  readonly work: Pick<FabricWork, 'rows' | 'stepsByCaller'>
  readonly problems: Pick<NodeProblems, 'verdict'>
}

/** The times `since` and `at` are Unix seconds. */
interface Inquiry {
  readonly work: string
  readonly since: number
  nextAtMs: number
  /** The arrivals in a second at the latest looks, the oldest first. */
  rates: readonly { readonly at: number; readonly rate: number }[]
  found?: { readonly origin: SurgeOrigin; readonly at: number; readonly hasServices: boolean }
}

type Periods = Readonly<Record<keyof StepCounts, TimeRange>>

const RATES_MAX = 100
const BEFORE_SECONDS = 300
const NOW_SECONDS = 120
/** Surges that began within this time are taken for one event, and share a look. */
const TOGETHER_SECONDS = 60
/** The pause after a look is this part of the surge's age, so an old surge costs little. */
const PAUSE = { share: 0.2, secondsMin: WORK_INTERVAL_SECONDS, secondsMax: 300 }
/** The evidence for a circle varies from look to look, and its problem should not come and go. */
const CIRCLE_KEPT_SECONDS = 180

export class SurgeFindings {
  readonly #deps: SurgeFindingsDeps
  readonly #inquiries: Inquiries<Inquiry>

  constructor(deps: SurgeFindingsDeps) {
    this.#deps = deps
    this.#inquiries = new Inquiries(deps.env, 'following a surge')
  }

  /** Takes all current findings. A look is asynchronous, so a later call adds its result. */
  attach(findings: readonly Finding[]): Finding[] {
    const { clusterId, env, problems } = this.#deps
    const now = env.clock.wall()
    const inquiries = this.#inquiries.update(findings, (finding, earlier) => {
      const { hasSurged, since = now, work } = finding
      if (!hasSurged || work === undefined) return undefined
      const nextAtMs = env.clock.monotonic() + 1000 * (firstLookAt(since) - now)
      return earlier ?? { work: flowEndOf(work), since, nextAtMs, rates: [] }
    })
    const due = [...inquiries]
      .filter(([, inquiry]) => this.#inquiries.isDue(inquiry))
      // An ordinary burst causes no requests between nodes while all is well.
      .filter(([{ minor }, { found }]) => !minor || found || problems.verdict !== 'healthy')
      .map(([, inquiry]) => inquiry)
    if (due.length > 0) void this.#inquiries.look(() => this.#followOldest(due, now))
    return findings.flatMap((finding) => {
      const found = inquiries.get(finding)?.found
      return found ? withOrigin(finding, found.origin, { ...found, clusterId }) : finding
    })
  }

  #followOldest(due: readonly Inquiry[], now: number): Promise<void> {
    const since = Math.min(...due.map((one) => one.since))
    const together = due.filter((one) => one.since - since <= TOGETHER_SECONDS)
    const pause = Math.max(PAUSE.secondsMin, PAUSE.share * (now - since))
    const nextAtMs = this.#deps.env.clock.monotonic() + 1000 * Math.min(PAUSE.secondsMax, pause)
    for (const inquiry of together) inquiry.nextAtMs = nextAtMs
    return this.#follow(together, periodsAround(since, now))
  }

  async #follow(inquiries: readonly Inquiry[], periods: Periods): Promise<void> {
    const { clusterId: cluster, work } = this.#deps
    const rowsIn = (range: TimeRange) =>
      work.rows({ cluster }, range, ['caller', 'program', 'reason'])
    const [before, now] = await Promise.all([rowsIn(periods.before), rowsIn(periods.now)])
    // A node that is missing from only one period would feign a change.
    if (before.answered !== now.answered || before.rows.length === 0) return
    const flows = new Flows({ before, now })
    const history = new StepHistory(this.#deps, periods)
    const at = periods.now.until
    for (const inquiry of inquiries) {
      const { found, rates, since } = inquiry
      const rate = flows.arrivalsAt(inquiry.work).now
      // The traffic of a circle at least doubles with its age, and that of paging levels off.
      const halfway = rates.findLast((one) => one.at <= (since + at) / 2) ?? rates[0]
      const isEscalating = hasGrown({ before: halfway?.rate ?? rate, now: rate })
      inquiry.rates = [...rates, { at, rate }].slice(-RATES_MAX)
      const origin = await followSurge(flows, inquiry.work, { history, isEscalating })
      const isRecent = found !== undefined && at - found.at < CIRCLE_KEPT_SECONDS
      if (isRecent && isCircle(found.origin) && !isCircle(origin)) continue
      inquiry.found = origin && { origin, at, hasServices: hasServices(now.rows) }
    }
  }
}

/** Reads the steps of each subject once in a look. */
class StepHistory implements CountHistory {
  readonly #deps: SurgeFindingsDeps
  readonly #periods: Periods
  #routes: ReturnType<FabricWork['rows']> | undefined
  readonly #read = new Map<string, ReturnType<FabricWork['stepsByCaller']>>()

  constructor(deps: SurgeFindingsDeps, periods: Periods) {
    this.#deps = deps
    this.#periods = periods
  }

  async isServed(dependency: string): Promise<boolean> {
    this.#routes ??= this.#deps.work.rows({ kind: 'route' }, this.#periods.now, ['via'])
    const { name } = callingWork(dependency)
    return (await this.#routes).rows.some(({ labels }) => labels.via === name)
  }

  async countsOf(work: string, caller?: string): Promise<StepCounts> {
    const { before, now } = this.#periods
    const filter = { ...(callingWork(work) as WorkSubject), cluster: this.#deps.clusterId }
    const countsIn = async (range: TimeRange) => {
      const key = `${range.since} ${work}`
      const reading = this.#read.get(key) ?? this.#deps.work.stepsByCaller(filter, range)
      this.#read.set(key, reading)
      const { since, step, steps } = await reading
      const byStart = new Map(steps)
      const sender = caller && labelWithin(callingWork(caller).service, caller)
      // An old period has longer steps, of which each counts as its average interval.
      return Array.from({ length: Math.floor((range.until - since) / step) }, (_, index) =>
        (byStart.get(since + index * step) ?? [])
          .filter(({ labels, name }) => labels.operation === undefined && name === (sender ?? name))
          .reduce((sum, { cell }) => sum + (cell.count * WORK_INTERVAL_SECONDS) / step, 0),
      )
    }
    return { before: await countsIn(before), now: await countsIn(now) }
  }
}

function isCircle(origin: SurgeOrigin | undefined): boolean {
  return origin?.is === 'circle' || origin?.is === 'echo'
}

/** An earlier look would find a rate of 0, and any later rate would count as an escalation. */
function firstLookAt(since: number): number {
  return floorTo(since, WORK_INTERVAL_SECONDS) + 2 * WORK_INTERVAL_SECONDS + 1
}

/** Leaves out the interval of the onset, which is affected only in part, and the one before it. */
function periodsAround(since: number, now: number): Periods {
  const onset = floorTo(since, WORK_INTERVAL_SECONDS)
  const until = floorTo(now - 1, WORK_INTERVAL_SECONDS)
  return {
    before: { since: onset - BEFORE_SECONDS, until: onset - WORK_INTERVAL_SECONDS },
    now: { since: Math.max(onset + WORK_INTERVAL_SECONDS, until - NOW_SECONDS), until },
  }
}
