/**
 * Answers questions about the work of the whole fabric. Each node keeps only its own history, so
 * this class asks the others and adds up their answers.
 */

import { type Clock, callerLabel, identityOf } from '../../../core/base/index.ts'
import { groupRows, mergeCells, WORK_INTERVAL_SECONDS } from '../../../core/telemetry/index.ts'
import type {
  CaseComparison,
  Gaps,
  NodeRow,
  Problem,
  Subject,
  SystemMap,
  WorkRow,
  WorkSplit,
  WorkSubject,
  WorkSummary,
} from '../../../core/wire/index.ts'
import type {
  FurtherWork,
  TimeRange,
  WorkFilter,
  WorkViews,
} from '../../../observe/http-api/index.ts'
import { ASKED_AT_ONCE_MAX, type Asking, askingInBatches } from '../../host/index.ts'
import type { FabricGaps } from '../gaps/fabric-gaps.ts'
import { CALL_GRAPH_LABELS, callGraphOf } from '../work/call-graph.ts'
import { atOwnTime, compareReports, isCaseReport } from '../work/case-reports.ts'
import { joinGaps } from '../work/gap-list.ts'
import { lacksDataFrom, withUnseenWork } from '../work/lost-time.ts'
import { isPrivateChange, type OwnWork, type WorkAnswers } from '../work/own-work.ts'
import { SYSTEM_MAP_LABELS, systemMapOf } from '../work/system-map.ts'
import { alignedRange, floorTo, resolutionAt } from '../work/work-history.ts'
import { knownSeconds, operationsOf, type SteppedWork, timesOf } from '../work/work-lines.ts'
import { movesBetween } from '../work/work-moves.ts'
import { numbersOf } from '../work/work-numbers.ts'
import {
  inBatches,
  labelOf,
  mergeSteps,
  type RowFilter,
  rowsOf,
  type WorkQuery,
} from '../work/work-query.ts'
import { idsOf } from './fabric-sources.ts'

export interface FabricWorkDeps {
  readonly clock: Clock
  /** Of this node. */
  readonly details: { readonly clusterId: string; readonly name: string }
  readonly history: OwnWork
  readonly asking: Asking<WorkAnswers>
  readonly problems: { present(): readonly Problem[]; past(): readonly Problem[] }
  /** Without it, the answers only count the nodes that were asked and that have answered. */
  readonly gaps?: Pick<FabricGaps, 'ofHistory'> | undefined
  /** Returns the other nodes that can be asked. */
  others(): readonly NodeRow[]
}

const STEPS = [10, 20, 30, 60, 120, 300, 600, 1_800, 3_600, 7_200, 14_400]
const POINTS_MAX = 200
/** A moment is compared with this much time before it. */
const BASELINE_SECONDS = 3_600
/** A change this long before a moment may still explain it. */
const CHANGES_BEFORE_SECONDS = 900
const EVERY_KIND = { all: true, routes: true }
const CHANGES_MAX = 1_000

export class FabricWork implements WorkViews {
  readonly #deps: FabricWorkDeps

  constructor(deps: FabricWorkDeps) {
    this.#deps = deps
  }

  /** Returns a view that asks every node of a large fabric, and takes longer to do so. */
  ofEveryNode(): FabricWork {
    const asking = askingInBatches(this.#deps.asking)
    return new FabricWork({ ...this.#deps, asking, gaps: undefined })
  }

  async summaries(filter: WorkFilter, range: TimeRange, by?: WorkSplit) {
    const labels = by === undefined || by === 'name' ? [] : [by]
    const { rows, seconds, ...coverage } = await this.#totals({
      ...filter,
      ...this.#aligned(range),
      labels: by === 'caller' ? ['caller', 'program', 'service'] : labels,
    })
    const groups = Map.groupBy(rows, (row) =>
      JSON.stringify([callerLabel(row), row.labels.operation, labelOf(row, by)]),
    )
    const work = [...groups.values()].map((group): WorkSummary => {
      const row = group[0] as WorkRow
      const numbers = numbersOf(mergeCells(group.map(({ cell }) => cell)), seconds)
      const label = labelOf(row, by) ?? null
      return { ...identityOf(row), operation: row.labels.operation ?? '', label, ...numbers }
    })
    return { ...coverage, work: work.sort((a, b) => b.count - a.count) }
  }

  async series(filter: WorkFilter, range: TimeRange, by?: WorkSplit) {
    const { since, until } = this.#aligned(range)
    const before = await this.#steps(filter, { since: 2 * since - until, until: since })
    // A short history is shown in detail, instead of at the end of hours that are not known.
    const known = before.knownSince < until ? Math.max(since, before.knownSince) : since
    const work = await this.#steps(filter, { since: known, until }, by, since)
    return {
      since: work.since,
      until: work.until,
      known_since: work.knownSince,
      asked: work.asked,
      answered: work.answered,
      ...joinGaps(work),
      step_seconds: work.step,
      times: timesOf(work),
      operations: operationsOf(work, before),
    }
  }

  /** Returns the calls of the fabric, or those of the node with this name, step by step. */
  calls(range: TimeRange, node?: string): Promise<SteppedWork> {
    return this.#steps({ kind: 'call', node }, range)
  }

  /** Returns the rows of all kinds that pass a filter, added up by these labels. */
  rows(filter: RowFilter, range: TimeRange, labels: WorkQuery['labels']) {
    return this.#totals({ ...filter, ...EVERY_KIND, ...this.#aligned(range), labels })
  }

  /** Returns one subject step by step. The `name` of each row is its label `reason`. */
  stepsByReason({ kind, name, service }: WorkFilter, range: TimeRange) {
    return this.#steps({ kind, name, service, ...EVERY_KIND }, range, 'reason')
  }

  /** Returns one subject step by step. The `name` of each row is its label `caller`. */
  stepsByCaller(filter: WorkFilter, range: TimeRange) {
    return this.#steps({ ...filter, ...EVERY_KIND }, range, 'caller')
  }

  /** Returns all work step by step. The `name` of each row is its label `release`. */
  stepsByRelease(range: TimeRange, service?: string) {
    return this.#steps({ ...EVERY_KIND, service }, range, 'release')
  }

  /**
   * Returns the rows of each interval with all their labels. A long range would not fit a reply.
   */
  async intervals(range: TimeRange) {
    const { answers, ...coverage } = await this.#askAll('workIntervals', range)
    const periods = answers.flatMap(({ answer }) => answer).sort((a, b) => a.start - b.start)
    const rows = await inBatches(periods, (batch) =>
      batch.flatMap((one) => rowsOf(one, EVERY_KIND).map((row) => ({ ...row, at: one.start }))),
    )
    return { ...coverage, rows }
  }

  async graph(range: TimeRange, further: FurtherWork = {}, { withMap = false } = {}) {
    const query = { ...this.#aligned(range), ...further, labels: CALL_GRAPH_LABELS }
    const [{ rows, seconds, ...coverage }, map] = await Promise.all([
      this.#totals(query),
      withMap && this.#map(range),
    ])
    return { ...coverage, edges: callGraphOf(rows, seconds), ...(map && { map }) }
  }

  async #map(range: TimeRange): Promise<SystemMap> {
    const { details, history, others } = this.#deps
    const query = { ...EVERY_KIND, ...this.#aligned(range), labels: SYSTEM_MAP_LABELS }
    const [{ answers, totals }, statements] = await Promise.all([
      this.#askTotals({ ...query, callerEnds: true, withServed: true }),
      this.rows({ kind: 'dependency' }, range, ['statement']),
    ])
    const ofStores = statements.rows.filter(({ labels }) => labels.statement !== undefined)
    const own = { name: details.name, service: history.service, release: history.release }
    const stores = new Set(ofStores.map(({ name }) => name))
    const served = answers.flatMap(({ answer }) => answer.served ?? [])
    return systemMapOf({ ...totals, served, stores, instances: [...others(), own] })
  }

  async changes({ since, until }: TimeRange, withPrivate: boolean, { withStops = false } = {}) {
    // Whole intervals let readers who ask at about the same time share one answer.
    const range = {
      since: floorTo(since, WORK_INTERVAL_SECONDS),
      until: floorTo(until, WORK_INTERVAL_SECONDS) + WORK_INTERVAL_SECONDS,
      ...(withStops && { withStops }),
    }
    const { answers, ...coverage } = await this.#askAll('workChanges', range, { since, until })
    const changes = answers
      .flatMap(({ answer }) => answer)
      .filter((change) => change.at >= since && change.at <= until)
      .filter((change) => withPrivate || !isPrivateChange(change))
      .sort((a, b) => b.at - a.at)
    return { ...coverage, changes: changes.slice(0, CHANGES_MAX) }
  }

  async cases(
    { kind, name, service }: WorkSubject,
    range: TimeRange,
    mayReadPayloads: boolean,
    symptom?: 'failed' | 'slow',
    refusedWith?: string,
  ): Promise<CaseComparison> {
    const query = { kind, name, service, ...range, symptom, refusedWith }
    const { answers, ...coverage } = await this.#askAll('workCases', query)
    const now = this.#deps.clock.wall()
    const reports = answers.flatMap(({ answer }) =>
      isCaseReport(answer) ? atOwnTime(answer, now) : [],
    )
    return { ...coverage, ...compareReports(reports, query, { now, mayReadPayloads }) }
  }

  async resources() {
    const now = Math.ceil(this.#deps.clock.wall())
    const present = { since: now, until: now }
    const { answers, ...coverage } = await this.#askAll('workResources', undefined, present)
    const resources = answers.flatMap(({ answer, node }) =>
      answer.map((reading) => ({ node, ...reading })),
    )
    return { ...coverage, resources: resources.sort((a, b) => b.used / b.limit - a.used / a.limit) }
  }

  async moment(range: TimeRange, withPrivate: boolean, further: FurtherWork = {}) {
    const { problems } = this.#deps
    const { since, until } = this.#aligned(range)
    const [{ work, ...coverage }, before, { changes }] = await Promise.all([
      this.summaries(further, { since, until }),
      this.summaries(further, { since: since - BASELINE_SECONDS, until: since }),
      this.changes({ since: since - CHANGES_BEFORE_SECONDS, until: range.until }, withPrivate),
    ])
    const isBeforePartial = lacksDataFrom(since - WORK_INTERVAL_SECONDS, before)
    const moves = movesBetween(before.work, work, until - since, { isBeforePartial })
    return {
      ...coverage,
      ...joinGaps(coverage, before),
      problems: [...problems.present(), ...problems.past()].filter(
        (one) => one.since <= range.until && (one.until === null || one.until >= since),
      ),
      changes,
      // Without an earlier time to compare with, all work would seem to have begun.
      moves: coverage.known_since < since ? moves : [],
    }
  }

  /** Gives the history that would be lost to the node of the cluster that started last. */
  async handOver(): Promise<void> {
    const { asking, details, history, others } = this.#deps
    history.finish()
    const [heir] = others()
      .filter(({ cluster_id, status }) => cluster_id === details.clusterId && status !== 'drained')
      .sort((a, b) => (b.started_at ?? 0) - (a.started_at ?? 0))
    const handover = heir && history.handover()
    if (heir !== undefined && handover !== undefined)
      await asking.ask(heir.node_id, 'inheritWork', handover)
  }

  #aligned(range: TimeRange): TimeRange {
    return alignedRange(range, this.#deps.clock.wall())
  }

  async #totals(query: WorkQuery) {
    return (await this.#askTotals(query)).totals
  }

  async #askTotals(query: WorkQuery) {
    const { since, until } = query
    const { answers, ...coverage } = await this.#askAll('workTotals', query, { since, until })
    const knownSince = Math.min(
      this.#deps.clock.wall(),
      ...answers.map(({ answer }) => answer.knownSince),
    )
    const seconds = knownSeconds(since, until, knownSince)
    const nodes = answers.map(({ answer, node }) => ({ ...answer, node }))
    const rows = withUnseenWork(nodes, { since: until - seconds, until }, coverage)
    const totals = {
      ...coverage,
      since,
      until,
      known_since: knownSince,
      seconds,
      rows: groupRows(rows, query.labels),
    }
    return { answers, totals }
  }

  /** @param wantedSince Where the reader's range began, if it was cut to the known history. */
  async #steps(filter: WorkFilter, range: TimeRange, by?: WorkSplit, wantedSince?: number) {
    const aligned = this.#aligned(range)
    const resolution = resolutionAt(this.#deps.clock.wall() - aligned.since)
    const shortest = Math.max(resolution, (aligned.until - aligned.since) / POINTS_MAX)
    const step = STEPS.find((seconds) => seconds >= shortest) ?? Math.max(...STEPS)
    const grid = { since: floorTo(aligned.since, step), until: aligned.until, step }
    const wanted = { since: wantedSince ?? grid.since, until: grid.until }
    const query = { ...filter, ...grid, by }
    const { answers, ...coverage } = await this.#askAll('workSteps', query, wanted)
    const work: SteppedWork = {
      ...grid,
      troubled: this.#troubledTimes(filter),
      knownSince: Math.min(
        this.#deps.clock.wall(),
        ...answers.map(({ answer }) => answer.knownSince),
      ),
      steps: mergeSteps(answers.flatMap(({ answer }) => answer.steps)),
    }
    return { ...work, ...coverage }
  }

  /** Returns when a problem, or one of its consequences, named the function, queue or topic. */
  #troubledTimes({ name }: WorkFilter): TimeRange[] {
    const { problems } = this.#deps
    const isMeant = ({ id, kind }: Subject): boolean =>
      kind !== 'node' &&
      kind !== 'cluster' &&
      (name === undefined || id === name || id.endsWith(`/${name}`))
    return [...problems.present(), ...problems.past()]
      .filter(({ severity }) => severity !== 'info')
      .filter(
        (one) =>
          (name !== undefined && one.work?.name === name) ||
          [one, ...one.consequences].some(({ subjects }) => subjects.some(isMeant)),
      )
      .map(({ since, until }) => ({ since, until: until ?? Number.POSITIVE_INFINITY }))
  }

  /**
   * Only a limited number of nodes is asked at once, so the busiest come first.
   * @param range If given, the result names the gaps in this time.
   */
  async #askAll<K extends Exclude<keyof WorkAnswers, 'inheritWork'>>(
    name: K,
    question: Parameters<WorkAnswers[K]>[0],
    range?: TimeRange,
  ) {
    type Answer = Awaited<ReturnType<WorkAnswers[K]>>
    const { asking, details, history, others } = this.#deps
    const { cluster, node } = (question ?? {}) as WorkFilter
    const isWanted = (id: string): boolean => cluster === undefined || id === cluster
    const asksItself = isWanted(details.clusterId)
    const rows = others()
      .filter((row) => isWanted(row.cluster_id))
      .toSorted(
        (a, b) =>
          Number(b.name === node) - Number(a.name === node) ||
          (b.calls_per_second ?? 0) - (a.calls_per_second ?? 0),
      )
    const names = new Map(rows.map((row) => [row.node_id, row.name]))
    const [own, given] = await Promise.all([
      asksItself && history.answers[name](question as never, details.clusterId),
      asking.askAll(idsOf(rows), name, ...([question] as never)),
    ])
    const answers = [
      ...(asksItself ? [{ node: details.name, answer: own as Answer }] : []),
      ...given.map(({ answer, nodeId }) => ({
        node: names.get(nodeId) ?? nodeId,
        answer: answer as Answer,
      })),
    ]
    const reach = { answered: given, skipped: idsOf(rows.slice(ASKED_AT_ONCE_MAX)) }
    const finding = range && this.#deps.gaps?.ofHistory({ ...range, cluster, node }, reach)
    const gaps: Gaps = finding === undefined ? {} : await finding
    return { answers, asked: rows.length + Number(asksItself), answered: answers.length, ...gaps }
  }
}
