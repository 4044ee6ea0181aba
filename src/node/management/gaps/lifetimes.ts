/**
 * Remembers which nodes have run, and when. The table of nodes forgets a node that has left, and
 * shows a restarted one as if nothing had happened, but questions about the past concern both.
 */
import { type Cancel, type Clock, decodeUlidTime, isUlid } from '../../../core/base/index.ts'
import type { NodeRow } from '../../../core/wire/index.ts'
import { AnnouncedReports, type Asking, type Fabric } from '../../host/index.ts'
import type { NodeTable } from '../nodes/node-table.ts'
import { CHANGES_KEPT_SECONDS } from '../work/stored-history.ts'

/** The time from one start of a node with monitoring to its end. Times are Unix seconds. */
export interface Lifetime {
  readonly instanceId: string
  readonly nodeId: string
  readonly name: string
  readonly clusterId: string
  readonly service?: string | undefined
  readonly since: number
  readonly historyIn: 'memory' | 'disk' | 'database'
  /** A crash is noticed late, so it lies between this time and the `end`. */
  seenAt: number
  hasRunCalls: boolean
  monitoringUrl: string | undefined
  /** An `unreachable` node was never declared dead, so it may still be working. */
  end: { readonly at: number; readonly how: 'stopped' | 'failed' | 'unreachable' } | undefined
}

export type LifetimeAnswers = {
  /** Returns undefined to another cluster, which may not be allowed to see these nodes. */
  endedLifetimes(question: null, askingCluster?: string): readonly Lifetime[] | undefined
}

export interface LifetimesDeps {
  readonly clock: Clock
  readonly nodeId: string
  readonly clusterId: string
  readonly fabric: Pick<Fabric, 'catalog' | 'membership' | 'peers'>
  readonly table: Pick<NodeTable, 'byId' | 'observe'>
  readonly asking: Asking<LifetimeAnswers>
}

const ENDED_MAX = 1_000
const WITNESSES_MAX = 2

export class Lifetimes {
  readonly answers: LifetimeAnswers = {
    endedLifetimes: (_question, cluster) =>
      cluster === this.#deps.clusterId ? this.all().filter(({ end }) => end) : undefined,
  }
  readonly #deps: LifetimesDeps
  readonly #reports: AnnouncedReports
  /** The keys are node ids. */
  readonly #running = new Map<string, Lifetime>()
  /** The keys are instance ids. */
  readonly #ended = new Map<string, Lifetime>()
  readonly #witnesses = new WeakMap<Lifetime, Promise<void>>()
  readonly #stops: readonly Cancel[]

  constructor(deps: LifetimesDeps) {
    this.#deps = deps
    this.#reports = new AnnouncedReports(deps.fabric.catalog)
    this.#stops = [
      // The charts have the table computed every few seconds, even if it has no other reader.
      deps.table.observe((rows) => this.#update(rows)),
      deps.fabric.membership.observe(({ event, state }) => {
        if (state === 'left') this.#end(event.node_id, 'stopped')
      }),
    ]
  }

  all(): Lifetime[] {
    this.#deps.table.byId()
    return [...this.#ended.values(), ...this.#running.values()]
  }

  /** Returns the latest time at which a process may have run, or undefined if it is not known. */
  endOf(instanceId: string): number | undefined {
    const isRunning = [...this.#running.values()].some((one) => one.instanceId === instanceId)
    const end = this.#ended.get(instanceId)?.end
    return isRunning || end?.how === 'unreachable' ? this.#deps.clock.wall() : end?.at
  }

  /** Asks the oldest nodes of the cluster, once each, what ended before this node could see it. */
  async learnEarlier(isAnswering: (nodeId: string) => boolean = () => true): Promise<void> {
    const { clusterId, nodeId } = this.#deps
    const all = this.all()
    // Nodes that have started together have seen the same.
    const before = (this.#running.get(nodeId)?.since ?? 0) - 1
    const oldest = all
      .filter((one) => !one.end && one.clusterId === clusterId && one.since < before)
      .filter((one) => isAnswering(one.nodeId))
      .sort((a, b) => a.since - b.since)
      .slice(0, WITNESSES_MAX)
    for (const one of oldest)
      if (!this.#witnesses.has(one)) this.#witnesses.set(one, this.#learnFrom(one))
    await Promise.all(oldest.map((one) => this.#witnesses.get(one)))
  }

  stop(): void {
    for (const stop of this.#stops) stop()
  }

  async #learnFrom(witness: Lifetime): Promise<void> {
    const ended = await this.#deps.asking.ask(witness.nodeId, 'endedLifetimes', null)
    if (ended === undefined) this.#witnesses.delete(witness)
    const known = new Set(this.all().map(({ instanceId }) => instanceId))
    for (const one of ended ?? [])
      if (!known.has(one.instanceId)) this.#ended.set(one.instanceId, one)
    this.#forgetOld()
  }

  #update(rows: ReadonlyMap<string, NodeRow>): void {
    for (const id of this.#running.keys()) if (!rows.has(id)) this.#end(id, 'failed')
    for (const row of rows.values()) {
      if (row.status !== 'unavailable') this.#see(row)
      else this.#end(row.node_id, row.reason === 'gone' ? 'failed' : 'unreachable')
    }
    this.#forgetOld()
  }

  #see(row: NodeRow): void {
    const { catalog, peers } = this.#deps.fabric
    const instanceId = catalog.instanceOf(row.node_id)
    if (instanceId === undefined) return
    const known = this.#running.get(row.node_id)
    const lifetime = known?.instanceId === instanceId ? known : this.#begin(row, instanceId)
    if (lifetime === undefined) return
    lifetime.seenAt = row.observed_at ?? row.last_seen
    lifetime.hasRunCalls ||= (row.calls_per_second ?? 0) > 0
    const status = peers.statusOf(row.node_id)
    if (status?.instance_id === instanceId && status.monitoring_url)
      lifetime.monitoringUrl = status.monitoring_url
  }

  #begin(row: NodeRow, instanceId: string): Lifetime | undefined {
    const { cluster_id: clusterId, name, node_id: nodeId } = row
    const report = this.#reports.of(nodeId)
    if (report?.measuresWork !== true || !isUlid(instanceId)) return undefined
    const since = decodeUlidTime(instanceId) / 1000
    this.#end(nodeId, 'failed', since)
    const ownPlace = report.storesHistory ? 'disk' : 'memory'
    const lifetime: Lifetime = {
      ...{ instanceId, nodeId, name, clusterId, service: report.service, since },
      historyIn: report.sharesQueues ? 'database' : ownPlace,
      seenAt: since,
      hasRunCalls: false,
      monitoringUrl: undefined,
      // A node that was only frozen or cut off continues its lifetime.
      ...this.#ended.get(instanceId),
      end: undefined,
    }
    this.#ended.delete(instanceId)
    this.#running.set(nodeId, lifetime)
    return lifetime
  }

  #end(nodeId: string, how: NonNullable<Lifetime['end']>['how'], at?: number): void {
    const lifetime = this.#running.get(nodeId)
    if (lifetime === undefined) return
    lifetime.end = { how, at: Math.max(lifetime.since, at ?? this.#deps.clock.wall()) }
    this.#running.delete(nodeId)
    this.#ended.set(lifetime.instanceId, lifetime)
  }

  #forgetOld(): void {
    const horizon = this.#deps.clock.wall() - CHANGES_KEPT_SECONDS
    const endOf = ({ end }: Lifetime): number => end?.at ?? 0
    const latestFirst = [...this.#ended.values()].sort((a, b) => endOf(b) - endOf(a))
    for (const [index, one] of latestFirst.entries())
      if (index >= ENDED_MAX || endOf(one) < horizon) this.#ended.delete(one.instanceId)
  }
}
