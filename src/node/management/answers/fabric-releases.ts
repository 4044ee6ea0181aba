/** Gathers the history around the rollout of a release, from which the diagnosis judges it. */

import { WORK_INTERVAL_SECONDS } from '../../../core/telemetry/index.ts'
import type {
  NodeRow,
  Problem,
  ReleaseCheck,
  ReleaseQuestion,
  WorkLabels,
  WorkSubject,
} from '../../../core/wire/index.ts'
import {
  type Investigator,
  isStartOf,
  judgeRelease,
  latestStart,
  type RolloutHistory,
  type TimedRow,
} from '../../../observe/diagnosis/index.ts'
import { floorTo } from '../work/work-history.ts'
import type { FabricWork } from './fabric-work.ts'

export interface ReleaseDeps {
  readonly now: () => number
  readonly work: FabricWork
  readonly problems: { present(): readonly Problem[] }
  nodes(): readonly NodeRow[]
}

interface Coverage {
  readonly asked: number
  readonly answered: number
}

/** The history has single intervals for an hour. */
const SEARCHED_SECONDS = 3_600
const BEFORE_SECONDS = 900
/** The intervals of this much time fit one reply of a node. */
const ASKED_SECONDS = 300

export async function checkRelease(
  deps: ReleaseDeps,
  question: ReleaseQuestion,
  investigator: Investigator,
): Promise<ReleaseCheck> {
  const coverages: Coverage[] = []
  const history = await historyOf(deps, question, coverages)
  const [{ answered, asked }] = coverages.sort(
    (a, b) => b.asked - b.answered - (a.asked - a.answered),
  ) as [Coverage]
  const problems = deps.problems.present()
  const nodes = deps.nodes().map((node) => apartFrom(question, node))
  const facts = { history, nodes, problems, asked, answered }
  const { omitted, ...verdict } = await judgeRelease(question, facts)
  for (const { since, summary, work } of verdict.faults) {
    const problem = problems.find((one) => one.summary === summary)
    if (work !== null) {
      const investigation = await investigator.ofWork(work as WorkSubject, since, omitted)
      // The mean over all releases can hide a fault that the comparison between them has proved.
      if (investigation.verdict !== 'unchanged') return { ...verdict, investigation }
    }
    if (problem !== undefined)
      return { ...verdict, investigation: await investigator.ofProblem(problem) }
  }
  return { ...verdict, investigation: null }
}

/** Renames the release of another service, if it has the name of the one that is asked about. */
function apartFrom<T extends Pick<NodeRow, 'release' | 'service'>>(
  { release, service }: ReleaseQuestion,
  one: T,
): T {
  const isNamesake =
    service !== undefined && one.release === release && (one.service ?? service) !== service
  return isNamesake ? { ...one, release: `${release} of ${one.service}` } : one
}

/** @param coverages Receives how many nodes have answered each question. */
async function historyOf(
  deps: ReleaseDeps,
  question: ReleaseQuestion,
  coverages: Coverage[],
): Promise<RolloutHistory | undefined> {
  const { release, service } = question
  const relabelled = <T extends { readonly labels: WorkLabels }>(one: T): T =>
    service === undefined ? one : { ...one, labels: apartFrom(question, one.labels) }
  const work = deps.work.ofEveryNode()
  const searched = { since: deps.now() - SEARCHED_SECONDS, until: deps.now() }
  const [stepped, changed] = await Promise.all([
    work.stepsByRelease(searched, service),
    work.changes(searched, false, { withStops: true }),
  ])
  coverages.push(stepped, changed)
  const { knownSince, since, step, steps, until } = stepped
  const changes = changed.changes.map(relabelled)
  const startedAt = latestStart([
    ...changes.filter((change) => isStartOf(release, change)).map(({ at }) => at),
    // The end of a step is no earlier than the start that led to its work.
    ...steps
      .filter(([, rows]) => rows.some(({ name }) => name === release))
      .map(([start]) => Math.min(until, start + step)),
  ])
  if (startedAt === undefined) return undefined
  const earliest = Math.max(since, knownSince, startedAt - BEFORE_SECONDS)
  const from = floorTo(earliest, WORK_INTERVAL_SECONDS)
  const parts: TimedRow[][] = []
  for (let at = from; at < until; at += ASKED_SECONDS) {
    const range = { since: at, until: Math.min(until, at + ASKED_SECONDS) }
    const { rows, ...coverage } = await work.intervals(range)
    coverages.push(coverage)
    parts.push(rows.filter(({ kind }) => kind !== 'storage').map(relabelled))
  }
  const rows = parts.flat()
  // The time before the first work would look like a pause of all traffic.
  return { from: rows[0]?.at ?? from, startedAt, until, rows, changes }
}
