/**
 * Adds a sentence to each finding whose bad cases clearly differ from the good ones. Findings reach
 * all readers and the alert channels, so they name an attribute of the application, but not its
 * value. The cases of the cluster's other nodes arrive with their polls for findings, so that a
 * fault adds no requests between nodes. The ids of a bad and a good trace arrive in the same way.
 */
import type { Clock } from '../../../core/base/index.ts'
import { type Finding, factsOf, findingKey } from '../../../core/telemetry/index.ts'
import { type CaseDifference, FIRST_RELEASE } from '../../../core/wire/index.ts'
import { withSlowPart } from '../../../observe/diagnosis/index.ts'
import type { CaseCollector } from '../../diagnosis/index.ts'
import {
  type CaseDelivery,
  type CaseRequest,
  REPORT_CHARACTERS_MAX,
  REQUESTS_MAX,
  type TraceOffers,
} from './case-deliveries.ts'
import { atOwnTime, type CaseReport, compareReports, isCaseReport } from './case-reports.ts'
import type { OwnWork } from './own-work.ts'

export interface CaseFindingsDeps {
  readonly clock: Clock
  readonly clusterId: string
  readonly history: Pick<OwnWork, 'answers'>
  readonly traces?: TraceOffers
  /** Returns the number of the cluster's other nodes that may have cases. */
  siblingCount(): number
}

/** The collecting of the reports for one comparison. */
interface Round {
  readonly request: CaseRequest
  readonly endMs: number
  /** By the id of their node. */
  readonly reports: Map<string, CaseReport>
}

interface Inquiry {
  readonly sinceMs: number
  nextAtMs: number
  round?: Round | undefined
  sentence?: string | undefined
  traces?: Finding['traces']
}

/** A young problem has few cases, so it is compared again after this share of its age. */
const RETRY_SHARE = 0.1
const RETRY_MS_MIN = 5_000
const RETRY_MS_MAX = 120_000
/** Nodes poll every five seconds. One poll fetches the request, and the next brings the report. */
const ROUND_MS = 12_000
/** The nodes of a round share this many characters. */
const ROUND_CHARACTERS_MAX = 500_000
const REPORTS_MAX = 50
/** A finding that does not know its onset is about this much time. */
const RECENT_SECONDS = 300

const { listOf, optional, record, text, time } = factsOf
const slowPart = optional(record({ is: text, statement: optional(text) }))
const delivery = record<CaseDelivery>({
  nodeId: text,
  sentAt: time,
  reports: listOf(
    record({
      id: text,
      traces: optional(record({ bad: optional(text), good: optional(text), slowPart })),
    }),
  ),
})

export class CaseFindings implements CaseCollector {
  readonly #deps: CaseFindingsDeps
  #inquiries = new Map<string, Inquiry>()
  #roundCount = 0

  constructor(deps: CaseFindingsDeps) {
    this.#deps = deps
  }

  /**
   * Takes all current findings. The comparison is asynchronous, so a later call adds the sentence.
   */
  attach(findings: readonly Finding[]): Finding[] {
    const nowMs = this.#deps.clock.monotonic()
    const known = this.#inquiries
    this.#inquiries = new Map()
    return findings.map((finding) => {
      const { badCases } = finding
      if (badCases === undefined || this.#inquiries.size >= REQUESTS_MAX) return finding
      const key = findingKey(finding)
      const inquiry = known.get(key) ?? { sinceMs: nowMs, nextAtMs: nowMs }
      this.#inquiries.set(key, inquiry)
      const isDue = nowMs >= inquiry.nextAtMs && (hasCases(badCases) || lacksTraces(inquiry))
      if (isDue) inquiry.round ??= this.#begin(badCases, finding.since, inquiry)
      const { round } = inquiry
      if (round !== undefined && this.#isOver(round)) this.#compare(round, finding.summary, inquiry)
      const traced = inquiry.traces ? withSlowPart({ ...finding, traces: inquiry.traces }) : finding
      if (inquiry.sentence === undefined) return traced
      const { detail = '', unexplained: _, ...rest } = traced
      return { ...rest, detail: `${detail} ${inquiry.sentence}`.trim() }
    })
  }

  wanted(): CaseRequest[] {
    return this.#rounds().map(({ request }) => request)
  }

  receive(given: unknown, fromCluster: string): void {
    const { clock, clusterId } = this.#deps
    if (fromCluster !== clusterId || delivery(given) !== undefined) return
    const { nodeId, reports: delivered, sentAt } = given as CaseDelivery
    for (const inquiry of this.#inquiries.values()) {
      if (inquiry.round === undefined) continue
      const { reports, request } = inquiry.round
      const { report, traces } = delivered.find(({ id }) => id === request.id) ?? {}
      if (traces !== undefined) inquiry.traces = { ...traces, ...inquiry.traces }
      if (reports.size >= REPORTS_MAX || !isCaseReport(report)) continue
      // The report has waited for the poll, so its own time would overstate the clocks' difference.
      if (JSON.stringify(report).length <= request.charactersMax)
        reports.set(nodeId, atOwnTime({ ...report, sentAt }, clock.wall()))
    }
  }

  #rounds(): Round[] {
    return [...this.#inquiries.values()].flatMap(({ round }) => round ?? [])
  }

  #awaitedCount(): number {
    return Math.min(REPORTS_MAX, this.#deps.siblingCount())
  }

  #begin(
    subject: NonNullable<Finding['badCases']>,
    since: number | undefined,
    inquiry: Inquiry,
  ): Round {
    const { clock, traces } = this.#deps
    const until = clock.wall()
    const share = Math.floor(ROUND_CHARACTERS_MAX / Math.max(1, this.#awaitedCount()))
    const query = { ...subject, since: since ?? until - RECENT_SECONDS, until }
    if (lacksTraces(inquiry)) inquiry.traces = traces?.offer(query, inquiry.traces)
    const request = {
      id: `${until}.${++this.#roundCount}`,
      query,
      charactersMax: Math.min(REPORT_CHARACTERS_MAX, share),
      wantsTraces: lacksTraces(inquiry),
    }
    return { request, endMs: clock.monotonic() + ROUND_MS, reports: new Map() }
  }

  #isOver({ endMs, reports }: Round): boolean {
    return reports.size >= this.#awaitedCount() || this.#deps.clock.monotonic() >= endMs
  }

  #compare({ reports, request }: Round, summary: string, inquiry: Inquiry): void {
    const { clock, clusterId, history } = this.#deps
    const now = clock.wall()
    const query = { ...request.query, until: now }
    inquiry.round = undefined
    const pauseMs = RETRY_SHARE * (clock.monotonic() - inquiry.sinceMs)
    inquiry.nextAtMs = clock.monotonic() + Math.min(RETRY_MS_MAX, Math.max(RETRY_MS_MIN, pauseMs))
    if (!hasCases(query)) return
    history.answers
      .workCases(query, clusterId)
      .then((own) => {
        const reader = { now, mayReadPayloads: false }
        const { differences } = compareReports([own, ...reports.values()], query, reader)
        const clear = differences.filter(({ is_clear }) => is_clear)
        // The numbers of an earlier sentence stay, so that the problem's text does not keep
        // changing.
        const sentence = newsAmong(clear, summary)?.summary
        const claimOf = (text?: string) => text?.slice(0, text.lastIndexOf(' ('))
        if (differences.length > 0 && claimOf(sentence) !== claimOf(inquiry.sentence))
          inquiry.sentence = sentence
      })
      // The finding is still true without the sentence.
      .catch(() => {})
  }
}

function lacksTraces({ traces }: Inquiry): boolean {
  return traces?.bad === undefined || traces.good === undefined
}

/** Other bad work has only traces. */
function hasCases({ kind, lost }: Pick<CaseRequest['query'], 'kind' | 'lost'>): boolean {
  return kind !== 'dependency' && lost === undefined
}

/** The detectors judge the labels of rows on all operations, which is better than on a sample. */
function newsAmong(clear: readonly CaseDifference[], summary: string): CaseDifference | undefined {
  return clear.find(({ name, source, value }) => {
    if (source === 'count') return !summary.includes(name)
    if (source !== 'work') return true
    if (name === 'key') return !summary.includes(`'${value}'`)
    const isOnIt = clear.some((one) => one.name === 'release' && one.value === value)
    return name === FIRST_RELEASE && !isOnIt
  })
}
