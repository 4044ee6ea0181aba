/** Prepares this node's cases for the nodes of its cluster whose findings need them. */

import { type Finding, factsOf } from '../../../core/telemetry/index.ts'
import type { CaseSupplier } from '../../diagnosis/index.ts'
import { type CaseQuery, type CaseReport, compacted } from './case-reports.ts'
import type { OwnWork } from './own-work.ts'

export interface CaseRequest {
  /** A node answers each id once. */
  readonly id: string
  readonly query: CaseQuery
  readonly charactersMax: number
  /** Set while the finding lacks a bad or a good trace. */
  readonly wantsTraces?: boolean | undefined
}

/** Chooses a bad and a good trace of some work on this node, where `known` lacks them. */
export interface TraceOffers {
  offer(query: Omit<CaseQuery, 'until'>, known?: Finding['traces']): Finding['traces']
}

export interface CaseDelivery {
  readonly nodeId: string
  /** The sender's clock when the poll left, in Unix seconds. */
  readonly sentAt: number
  readonly reports: readonly {
    readonly id: string
    readonly report: CaseReport
    readonly traces?: Finding['traces']
  }[]
}

export interface CaseDeliveriesDeps {
  readonly nodeId: string
  readonly clusterId: string
  readonly history: Pick<OwnWork, 'answers'>
  readonly traces?: TraceOffers
  readonly clock: { wall(): number }
}

interface Receiver {
  /** The ids of its latest requests. */
  asked: ReadonlySet<string>
  reports: CaseDelivery['reports']
}

export const REQUESTS_MAX = 10
export const REPORT_CHARACTERS_MAX = 64_000
const RECEIVERS_MAX = 64

const { flag, listOf, number, optional, record, text, time } = factsOf
const query = record({ kind: text, name: text, since: time, until: time, symptom: optional(text) })
const requests = listOf(
  record<CaseRequest>({ id: text, query, charactersMax: number, wantsTraces: optional(flag) }),
)

export class CaseDeliveries implements CaseSupplier {
  readonly #deps: CaseDeliveriesDeps
  readonly #receivers = new Map<string, Receiver>()

  constructor(deps: CaseDeliveriesDeps) {
    this.#deps = deps
  }

  prepare(nodeId: string, cluster: string, wanted: unknown): void {
    const { clusterId, history } = this.#deps
    const receiver = this.#receivers.get(nodeId) ?? { asked: new Set(), reports: [] }
    this.#receivers.delete(nodeId)
    // The values of the application's attributes stay within the cluster.
    if (cluster !== clusterId || requests(wanted) !== undefined) return
    this.#receivers.set(nodeId, receiver)
    if (this.#receivers.size > RECEIVERS_MAX)
      this.#receivers.delete(this.#receivers.keys().next().value as string)

    const { asked } = receiver
    const listed = (wanted as readonly CaseRequest[]).slice(0, REQUESTS_MAX)
    receiver.asked = new Set(listed.map(({ id }) => id))
    for (const { charactersMax, id, query, wantsTraces } of listed.filter(
      (one) => !asked.has(one.id),
    ))
      history.answers
        .workCases(query, clusterId)
        .then((whole) => {
          const report = compacted(whole, Math.min(charactersMax, REPORT_CHARACTERS_MAX))
          const traces = wantsTraces ? this.#deps.traces?.offer(query) : undefined
          receiver.reports = [...receiver.reports, { id, report, ...(traces && { traces }) }].slice(
            -REQUESTS_MAX,
          )
        })
        // The other node then compares without these cases.
        .catch(() => {})
  }

  take(nodeId: string): CaseDelivery | undefined {
    const receiver = this.#receivers.get(nodeId)
    if (receiver === undefined || receiver.reports.length === 0) return undefined
    const { reports } = receiver
    receiver.reports = []
    return { nodeId: this.#deps.nodeId, sentAt: this.#deps.clock.wall(), reports }
  }
}
