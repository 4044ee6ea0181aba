/**
 * Judges a release. The history around its rollout is replayed through fresh detectors, so the
 * verdict does not depend on which node is asked, or on what an operator has acknowledged.
 *
 * Start reading here. `rollout.ts` describes the rollout, and `blame.ts` decides which of the
 * degradations the release has caused.
 */

import { setImmediate } from 'node:timers/promises'
import { callerLabel, counted, identityOf } from '../../../core/base/index.ts'
import { type Finding, restartLoop, WORK_INTERVAL_SECONDS } from '../../../core/telemetry/index.ts'
import type {
  NodeRow,
  Problem,
  ReleaseCheck,
  ReleaseFinding,
  ReleaseQuestion,
} from '../../../core/wire/index.ts'
import { hasServices } from '../../../core/wire/index.ts'
import { findingsAbout } from '../causes/degradation-findings.ts'
import { BASELINE_OPERATIONS_MIN } from '../detectors/baselines.ts'
import { affectedValues, type Degradation } from '../detectors/degradation.ts'
import { isUnconfirmed, lostSecondsOf } from '../detectors/harm.ts'
import { FAILURES, TIME } from '../detectors/measures.ts'
import type { Series } from '../detectors/slices.ts'
import { capitalized, operationsOf } from '../detectors/wording.ts'
import { seriesKey, WorkJudge } from '../detectors/work-judge.ts'
import type { Period } from '../investigation/sources.ts'
import { omittedPeriod, withoutEarlierReleases } from './baseline.ts'
import {
  Blamer,
  CONTROL_OPERATIONS,
  isWorse,
  latestOf,
  latestOperations,
  SAMPLE_OPERATIONS,
  SUSPICION_EVIDENCE,
} from './blame.ts'
import { nodeStarts, peakReplicas, problemsOfNodes } from './crashes.ts'
import { rejectionsIn } from './rejections.ts'
import { countOf, isExecuted, Rollout, type RolloutHistory } from './rollout.ts'

interface ReleaseFacts {
  /** It is undefined if the release has not been seen. */
  readonly history: RolloutHistory | undefined
  readonly nodes: readonly NodeRow[]
  readonly problems: readonly Problem[]
  readonly asked: number
  readonly answered: number
}

interface ReleaseVerdict extends Omit<ReleaseCheck, 'investigation'> {
  /** The time of earlier releases, with which an investigation must not compare either. */
  readonly omitted?: Period | undefined
}
type State = Pick<ReleaseVerdict, 'state' | 'summary'>

/** The slowest detectors need five intervals, and the first one is incomplete. */
const ALONE_SECONDS = 6 * WORK_INTERVAL_SECONDS
const WARM_SECONDS = 2 * WORK_INTERVAL_SECONDS
/** Silence is suspicious from this many missing operations on, until the detectors have decided. */
const MISSING_MIN = 5
const MISSING_MAX = 40
/** After it has replayed this much history, the node lets its own work go on. */
const BATCH_SECONDS = 100
const LISTED_MAX = 20
const NO_RELEASES = 'No node names its release, which MPREG_RELEASE sets.'
/** The findings serve only for their sentences and severities, which need none of these names. */
const NO_NAMES = {
  clusterId: '',
  nodeId: '',
  nodeIdOf: () => undefined,
  subscribedPatterns: () => [],
}

export async function judgeRelease(
  question: ReleaseQuestion,
  facts: ReleaseFacts,
): Promise<ReleaseVerdict> {
  const { release, warmUpSeconds } = question
  const { answered, asked } = facts
  const nothing = { previous: null, since: null, starts: [], operations: 0, not_compared: [] }
  const common = { release, ...nothing, faults: [], other_findings: [], asked, answered }
  if (facts.history === undefined) return { ...stateWithoutHistory(release, facts), ...common }

  const history = withoutEarlierReleases(new Rollout(release, facts.history, warmUpSeconds))
  const rollout = new Rollout(release, history, warmUpSeconds)
  // If the new release is better, the old one is worse than its sibling, which is no fault.
  const replay = async (some: RolloutHistory) =>
    (await degradationsIn(some, answered === asked)).filter(
      (one) => !one.isStanding || affectedValues(one, 'release').includes(release),
    )
  const degradations = await replay(history)
  const rejections = Object.groupBy(await rejectionsIn(rollout, replay), ({ blame }) => blame)
  const { other = [], release: rejected = [], undecided = [] } = rejections
  const blamer = new Blamer(rollout, degradations)
  const found = [
    ...findingsAbout(degradations, { ...NO_NAMES, hasServices: hasServices(facts.nodes) }),
  ]
    .map(([finding, degradation]) => ({
      finding,
      degradation,
      blame: blamer.blameFor(degradation),
    }))
    .sort((a, b) => (lostSecondsOf(b.degradation) ?? 0) - (lostSecondsOf(a.degradation) ?? 0))
  const warnings = found.filter(({ finding }) => finding.severity !== 'info')
  // If the node with the old history is silent, an older fault would look like a new one.
  const hasControl = answered === asked || rollout.previous !== undefined
  const caused = warnings.filter(
    ({ blame, finding }) => hasControl && blame === 'release' && !finding.minor,
  )
  const faults = [
    ...processFaults(rollout, facts),
    ...caused.map(({ finding }) => listed(finding)),
    ...rejected.map(({ finding }) => finding),
  ]
  const open = warnings.find(
    ({ blame, degradation, finding }) =>
      blame === 'undecided' ||
      isUnconfirmed(degradation) ||
      (blame === 'release' && finding.isHeld),
  )
  const suspected =
    open?.degradation.series ??
    undecided[0]?.series ??
    suspectedSeries(rollout, blamer, degradations)
  const operations = countOf(rollout.own.filter(isExecuted))
  const [fault] = faults
  return {
    ...(fault === undefined
      ? stateWithoutFault(rollout, question, facts, { operations, suspected })
      : { state: 'bad', summary: `Release ${release} is bad. ${fault.summary}` }),
    ...common,
    previous: rollout.previous ?? null,
    since: history.startedAt,
    omitted: omittedPeriod(history),
    starts: nodeStarts(rollout, runningNodes(facts.nodes, release)),
    operations,
    faults: faults.slice(0, LISTED_MAX),
    other_findings: found
      .filter((one) => !caused.includes(one) && !one.finding.minor)
      .map(({ finding }) => listed(finding))
      .concat([...undecided, ...other].map(({ finding }) => finding))
      .slice(0, LISTED_MAX),
    not_compared: (hasPredecessor(rollout) ? rareSeries(rollout) : [])
      .slice(0, LISTED_MAX)
      .map(identityOf),
  }
}

/** Returns the degradations that last until the end of the history. */
async function degradationsIn(
  history: RolloutHistory,
  isComplete: boolean,
): Promise<Degradation[]> {
  const { changes, from, omitted, rows, until } = history
  const causes = changes.filter(({ kind }) => kind !== 'stop')
  const judge = new WorkJudge(from)
  const byInterval = Map.groupBy(rows, ({ at }) => at)
  let found: Degradation[] = []
  for (let start = from; start < until; start += WORK_INTERVAL_SECONDS) {
    for (const change of causes)
      if (change.at >= start && change.at < start + WORK_INTERVAL_SECONDS) judge.changed(change)
    if (omitted?.has(start)) continue
    found = judge.judge({ start, rows: byInterval.get(start) ?? [], isComplete: () => isComplete })
    if (start > from && (start - from) % BATCH_SECONDS === 0) await setImmediate()
  }
  // A verdict may roll a release back, so it waits until the harm has lasted.
  return found.filter(({ isEarly }) => !isEarly)
}

function processFaults(rollout: Rollout, { nodes, problems }: ReleaseFacts): ReleaseFinding[] {
  const ofRules = problemsOfNodes(rollout, nodes, problems)
  if (ofRules.length > 0)
    return ofRules.map(({ code, since, summary }) => ({ code, summary, work: null, since }))
  const running = runningNodes(nodes, rollout.release)
  const replicas = Math.max(peakReplicas(rollout), running.length)
  const loop = restartLoop(nodeStarts(rollout, running), replicas)
  return loop === undefined ? [] : [loop]
}

function stateWithoutFault(
  rollout: Rollout,
  { operationsMin }: ReleaseQuestion,
  facts: ReleaseFacts,
  { operations, suspected }: { operations: number; suspected: Series | undefined },
): State {
  const { history, previous, release, starts } = rollout
  const { answered, asked, nodes } = facts
  const waiting = (state: State['state'], text: string): State => ({
    state,
    summary: `Release ${release} ${text}`,
  })
  if (answered < asked) return incomplete(facts)
  const isOfNodes = starts.length > 0 && starts.every(({ labels }) => labels.program === undefined)
  if (isOfNodes && runningNodes(nodes, release).length === 0)
    return notRunning(release, nodes, 'has started, but no longer runs')
  const sharedUntil = rollout.sharedUntil()
  const earlier = previous === undefined ? 'the previous release' : `release ${previous}`
  if (sharedUntil > rollout.firstAt && sharedUntil >= history.until - WORK_INTERVAL_SECONDS)
    return waiting('rolling_out', `still shares its work with ${earlier}.`)
  const leftSeconds = Math.ceil(
    Math.max(sharedUntil + ALONE_SECONDS, rollout.warmAt() + WARM_SECONDS) - history.until,
  )
  const handled = `has handled ${counted(operations, 'operation')}`
  if (leftSeconds > 0)
    return waiting('warming_up', `${handled}, and must be measured for ${leftSeconds} s more.`)
  if (operations < operationsMin)
    return waiting('too_little_work', `${handled}, and needs ${operationsMin}.`)
  if (suspected !== undefined) {
    const doubt = `${capitalized(operationsOf(suspected))} look worse, but the evidence is not enough yet.`
    return waiting('too_little_work', `${handled}. ${doubt}`)
  }
  const isCompared = rareSeries(rollout).length < rollout.executedSeries().length
  const result = isCompared
    ? `and has made nothing worse than ${earlier}`
    : 'and the detectors find no fault of its own. There is no earlier work to compare it with'
  return waiting('good', `is good. It ${handled}, ${result}.`)
}

function stateWithoutHistory(release: string, facts: ReleaseFacts): State {
  if (facts.answered < facts.asked) return incomplete(facts)
  if (!runningNodes(facts.nodes).some((node) => node.release))
    return { state: 'unnamed', summary: `Release ${release} cannot be recognised. ${NO_RELEASES}` }
  if (runningNodes(facts.nodes, release).length === 0)
    return notRunning(release, facts.nodes, 'has not started')
  return { state: 'warming_up', summary: `Release ${release} has not been measured yet.` }
}

function incomplete({ answered, asked }: ReleaseFacts): State {
  return { state: 'incomplete', summary: `Only ${answered} of ${asked} nodes have answered.` }
}

function notRunning(release: string, nodes: readonly NodeRow[], what: string): State {
  const others = new Set(runningNodes(nodes).flatMap((node) => node.release ?? []))
  const running =
    others.size === 0
      ? NO_RELEASES
      : `The nodes run ${[...others].slice(0, LISTED_MAX).join(', ')}.`
  return { state: 'not_running', summary: `Release ${release} ${what}. ${running}` }
}

function runningNodes(nodes: readonly NodeRow[], release?: string): NodeRow[] {
  return nodes.filter(
    (node) => node.status !== 'unavailable' && (release === undefined || node.release === release),
  )
}

/** Returns work that looks worse, but has not yet had the intervals that the detectors demand. */
function suspectedSeries(
  rollout: Rollout,
  blamer: Blamer,
  degradations: readonly Degradation[],
): Series | undefined {
  const { firstAt, history, release } = rollout
  const decided = new Set(degradations.map(({ series }) => seriesKey(series)))
  const failing = new Set(
    degradations.filter((one) => one.symptom === 'failures').map(({ series }) => seriesKey(series)),
  )
  const pastOf = (series: Series) => rollout.rowsOf(series).filter(({ at }) => at < firstAt)
  const warmOf = (series: Series) =>
    rollout.rowsOf(series).filter((row) => row.labels.release === release && rollout.isWarm(row))
  const isSlow = (series: Series): boolean =>
    isWorse(TIME, latestOf(warmOf(series)), pastOf(series))
  const isFailing = (series: Series): boolean => {
    const control = rollout.controlAmong(rollout.rowsOf(series))
    // Failures that are not held against the release are compared with how the others fared last.
    const usual = failing.has(seriesKey(series))
      ? latestOperations(control, CONTROL_OPERATIONS, 1)
      : pastOf(series)
    const own = latestOperations(warmOf(series), SAMPLE_OPERATIONS)
    return isWorse(FAILURES, own, usual, SUSPICION_EVIDENCE)
  }
  const isMissing = (series: Series): boolean => {
    const rows = rollout.rowsOf(series)
    const since = Math.max(firstAt, (rows.at(-1)?.at ?? 0) + WORK_INTERVAL_SECONDS)
    const rate =
      countOf(rows.filter(({ at }) => at < firstAt)) / rollout.secondsBefore(history.from)
    const missing = rate * (history.until - since)
    const isOpen = missing < MISSING_MAX || history.until - since < ALONE_SECONDS
    return missing >= MISSING_MIN && isOpen && blamer.hasDropped(series, undefined, since)
  }
  const isUndecided = (series: Series): boolean =>
    !decided.has(seriesKey(series)) && rollout.concerns(series)
  const executed = rollout.executedSeries()
  return (
    executed.find(isFailing) ??
    executed.filter(isUndecided).find(isSlow) ??
    rollout.series().filter(isUndecided).find(isMissing)
  )
}

/** A previous release without a name is known only by its work. */
function hasPredecessor({ history, previous }: Rollout): boolean {
  return (
    previous !== undefined ||
    history.rows.some((row) => isExecuted(row) && row.cell.count > 0 && !row.labels.release)
  )
}

function rareSeries(rollout: Rollout): Series[] {
  const rare = rollout.executedSeries().filter((series) => {
    const rows = rollout.rowsOf(series)
    const past = rows.filter(({ labels }) => labels.release !== rollout.release)
    const own = rows.filter(({ labels }) => labels.release === rollout.release)
    return Math.min(countOf(past), countOf(own)) < BASELINE_OPERATIONS_MIN
  })
  return [...new Map(rare.map((series) => [callerLabel(series), series])).values()]
}

function listed({ code, since = 0, summary, work }: Finding): ReleaseFinding {
  return { code, summary, work: work ? identityOf(work) : null, since }
}
