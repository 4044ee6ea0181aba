/**
 * Condenses the call graph into the map of the system: its services, and the stores, hosts, queues
 * and topics that they use. An edge has the numbers of the caller's end wherever that is measured,
 * because only the caller sees the way, and the requests that never arrived.
 */
import { callerLabel, callingWork } from '../../../core/base/index.ts'
import {
  ASKED,
  OTHER_WORK,
  queueOfStep,
  type ServedEdge,
  type SystemMap,
  type SystemPlace,
  type WorkLabels,
  type WorkRow,
} from '../../../core/wire/index.ts'
import { edgesOf, isTraffic, RECEIVING, requestsIn, type Traffic, VISITORS } from './call-graph.ts'

export interface SystemFacts {
  /** They have the {@link SYSTEM_MAP_LABELS}, and include the callers' ends of calls. */
  readonly rows: readonly WorkRow[]
  readonly seconds: number
  /** The names of the dependencies that get statements or commands. */
  readonly stores: ReadonlySet<string>
  /** The nodes that are running now. */
  readonly instances: readonly Instance[]
  /** What the callers remember. A service that is down has no rows, so only they know it. */
  readonly served?: readonly ServedEdge[]
}

interface Instance {
  readonly name: string
  readonly service?: string | null | undefined
  readonly release?: string | null | undefined
}

export const SYSTEM_MAP_LABELS = [
  'service',
  'caller',
  'program',
  'program_service',
  'via',
  'callee',
] as const
/** Visitors are shown only if they have sent this share of a service's requests. */
const VISITORS_SHARE_MIN = 0.02

export function systemMapOf(facts: SystemFacts): SystemMap {
  const rows = facts.rows.filter(isTraffic)
  const services = new ServicesOfWork(rows)
  const requests = requestTraffic(rows, facts)
  const traffic = [
    ...requests,
    ...visitorTraffic(rows, requests),
    ...callTraffic(rows, services, facts),
    ...messageTraffic(rows, services),
  ].filter(({ from, to }) => from !== to)
  const edges = edgesOf(traffic, facts.seconds)
  const ids = new Set(edges.flatMap(({ from, to }) => [from, to]))
  return { places: [...ids].sort().map((id) => placeOf(id, facts)), edges }
}

/** Knows in which services some work runs, from the rows that only its own process records. */
class ServicesOfWork {
  readonly #byLabel = new Map<string, Set<string>>()
  readonly #all = new Set<string>()

  constructor(rows: readonly WorkRow[]) {
    for (const row of rows) {
      const { caller, operation, service } = row.labels
      if (service !== undefined) this.#all.add(service)
      const isRun = row.kind === 'call' && operation === undefined && row.cell.count > 0
      const isAsked = row.kind === 'dependency' || operation === ASKED
      const label = isRun ? callerLabel(row) : isAsked && caller && withoutStep(caller)
      if (label) this.#byLabel.getOrInsertComputed(label, () => new Set()).add(recorderOf(row))
    }
  }

  /** Returns the place of the one service that runs this work, if there is exactly one. */
  soleOf(label: string | undefined): string | undefined {
    if (label === undefined) return undefined
    const { service } = callingWork(label)
    if (service !== undefined) return servicePlace(service)
    const [only, ...others] = this.#byLabel.get(withoutStep(label)) ?? []
    return others.length === 0 ? only : undefined
  }

  /**
   * Returns the place of the program that has asked for a row's work, or has received it. A program
   * without a node is a place of its own, unless it runs that work for a service or has its name.
   * @param work The label of the work that the program was running.
   */
  placeOfProgram(labels: WorkLabels, work: string | undefined): string {
    const { program = '(unnamed)', program_service: service = OTHER_WORK } = labels
    const known = service === OTHER_WORK ? this.soleOf(work) : servicePlace(service)
    if (known !== undefined) return known
    return this.#all.has(program) ? servicePlace(program) : `program:${program}`
  }
}

/** Returns the requests to dependencies. An address that leads to a service stands for that. */
function requestTraffic(rows: readonly WorkRow[], { served = [] }: SystemFacts): Traffic[] {
  const routes = rows.filter(({ kind, labels }) => kind === 'route' && labels.via !== undefined)
  const byAddress = Map.groupBy(routes, ({ labels }) => labels.via)
  const earlierByAddress = Map.groupBy(served, ({ via }) => via)
  const asked = rows.filter(({ kind }) => kind === 'dependency' || kind === 'database')
  const byEdge = Map.groupBy(asked, (row) =>
    JSON.stringify([recorderOf(row), row.labels.caller, callerLabel(row)]),
  )
  return [...byEdge.values()].flatMap((own) => {
    const first = own[0] as WorkRow
    const from = recorderOf(first)
    const behind = (first.name !== OTHER_WORK && byAddress.get(first.name)) || []
    const ofCaller = behind.filter(({ labels }) => labels.caller === first.labels.caller)
    const earlier = earlierByAddress.get(first.name) ?? []
    // This caller's own edge says more than others do, and the chosen time more than the past.
    const evidence = [
      ofCaller.map(recorderOf),
      earlier.filter(({ caller }) => caller === first.labels.caller).map(serverOf),
      behind.map(recorderOf),
      earlier.map(serverOf),
    ]
    const targets = new Set(evidence.find((places) => places.length > 0))
    // The caller cannot tell the services behind a gateway apart, so their own numbers count.
    if (targets.size > 1 && ofCaller.length > 0)
      return ofCaller.map((row) => ({ from, to: recorderOf(row), cell: row.cell }))
    const [to = callerLabel(first)] = targets.size === 1 ? targets : []
    return own.map((row) => ({ from, to, cell: requestsIn(row) }))
  })
}

/**
 * The first requests over a new edge are not recognised yet, and look like those of visitors. Their
 * callers have counted them, so the visitors are only what exceeds those counts.
 */
function visitorTraffic(rows: readonly WorkRow[], requests: readonly Traffic[]): Traffic[] {
  const sent = Map.groupBy(requests, ({ to }) => to)
  const routes = rows.filter(({ kind }) => kind === 'route')
  return [...Map.groupBy(routes, recorderOf)].flatMap(([to, all]) => {
    const ofVisitors = all.filter(({ labels }) => labels.via === undefined)
    const excess = Math.min(countOf(ofVisitors), countOf(all) - countOf(sent.get(to) ?? []))
    if (excess < VISITORS_SHARE_MIN * countOf(all)) return []
    return ofVisitors.map(({ cell }) => ({ from: VISITORS, to, cell }))
  })
}

function callTraffic(
  rows: readonly WorkRow[],
  services: ServicesOfWork,
  { instances }: SystemFacts,
): Traffic[] {
  const serviceOfNode = new Map(instances.map(({ name, service }) => [name, service ?? undefined]))
  const calls = rows.filter(({ kind }) => kind === 'call')
  const edgeOf = ({ labels, name }: WorkRow): string => JSON.stringify([labels.caller, name])
  const asked = new Set(calls.filter(({ labels }) => labels.operation === ASKED).map(edgeOf))
  return calls.flatMap((row) => {
    const { cell, labels } = row
    const runner = services.soleOf(callerLabel(row))
    if (labels.operation === ASKED) {
      const service = serviceOfNode.get(labels.callee ?? '')
      const to = runner ?? (service === undefined ? callerLabel(row) : servicePlace(service))
      return { from: recorderOf(row), to, cell }
    }
    if (asked.has(edgeOf(row))) return []
    const from = services.placeOfProgram(labels, labels.caller)
    // A call that was lost or forwarded is recorded by a node that has not run it.
    const hasRun = labels.operation === undefined && cell.count > 0
    return { from, to: hasRun ? recorderOf(row) : (runner ?? callerLabel(row)), cell }
  })
}

/** The node that records a message may belong to neither its sender nor its consumer. */
function messageTraffic(rows: readonly WorkRow[], services: ServicesOfWork): Traffic[] {
  return rows
    .filter(({ kind }) => kind === 'message' || kind === 'publication')
    .map((row) => {
      const { cell, labels } = row
      const channel = callerLabel(row)
      return RECEIVING.has(labels.operation)
        ? { from: channel, to: services.placeOfProgram(labels, channel), cell }
        : { from: services.placeOfProgram(labels, labels.caller), to: channel, cell }
    })
}

function placeOf(id: string, { instances, stores }: SystemFacts): SystemPlace {
  const { kind, name } = callingWork(id)
  if (id === servicePlace(name)) {
    const own = instances.filter(({ service }) => service === name)
    const releases = [...new Set(own.flatMap(({ release }) => release ?? []))].sort()
    return { id, is: 'service', name, instances: own.length, releases }
  }
  if (kind === 'database' || (kind === 'dependency' && stores.has(name)))
    return { id, is: 'store', name }
  if (kind === 'dependency') return { id, is: /[.:]/.test(name) ? 'host' : 'dependency', name }
  return { id, is: PLACES[kind] ?? 'program', name }
}

const PLACES: Readonly<Record<string, SystemPlace['is']>> = {
  call: 'function',
  message: 'queue',
  publication: 'topic',
}

function recorderOf({ labels }: WorkRow): string {
  return servicePlace(labels.service ?? '(unnamed)')
}

function serverOf({ service }: ServedEdge): string {
  return servicePlace(service)
}

function servicePlace(service: string): string {
  return `service:${service}`
}

/** The steps of a workflow run where the messages of its queue are handled. */
function withoutStep(label: string): string {
  const { kind, name } = callingWork(label)
  return kind === 'step' ? callerLabel({ kind: 'message', name: queueOfStep(name) }) : label
}

function countOf(rows: readonly Pick<WorkRow, 'cell'>[]): number {
  return rows.reduce((sum, { cell }) => sum + cell.count, 0)
}
