/**
 * Exchanges reports about topic routes with linked nodes, for what their catalogs do not show. A
 * hub reports every route to its leaves. All nodes report the routes of unreachable queues, and the
 * ends of routes, and pass on what is new to them.
 *
 * A new link begins with a report of all routes. From that, a node that has just started learns
 * which queues its catalog still lacks.
 */
import type { FabricHost, SystemHost } from '../../../cluster/contract/index.ts'
import type { Cancel, Env } from '../../../core/base/index.ts'
import { queueRoutesFrame, type RouteReport, readQueueRoutes } from '../../wire/index.ts'
import { AnnouncedRoutes } from './announced-routes.ts'

/** After this time, a node that has started no longer waits to learn the routes of others. */
const STARTING_MS = 3_000
const STARTING_POLL_MS = 10
const FRAME_CHARACTERS = 16_000

export interface RouteReportsDeps {
  readonly env: Pick<Env, 'clock' | 'timers'>
  readonly clusterId: string
  readonly fabric: FabricHost
  readonly namespaces: Pick<SystemHost['visibility']['policy'], 'source'>
}

export class RouteReports {
  readonly routes: AnnouncedRoutes
  readonly #env: Pick<Env, 'clock' | 'timers'>
  readonly #clusterId: string
  readonly #fabric: FabricHost
  readonly #namespaces: RouteReportsDeps['namespaces']
  /** What a node that has just started has heard so far. It is undefined afterwards. */
  #starting:
    | { readonly untilMs: number; readonly reporters: Set<string>; readonly served: RouteReport[] }
    | undefined
  /** Set while publications wait. Later ones must wait with them, or they would overtake them. */
  #waiting: { readonly learned: PromiseWithResolvers<boolean>; cancelPolls: Cancel } | undefined

  constructor({ clusterId, env, fabric, namespaces }: RouteReportsDeps) {
    this.#env = env
    this.#clusterId = clusterId
    this.#fabric = fabric
    this.#namespaces = namespaces
    const untilMs = env.clock.monotonic() + STARTING_MS
    this.#starting = { untilMs, reporters: new Set(), served: [] }
    const changed = (reports: readonly RouteReport[]) => this.#changed(reports)
    this.routes = new AnnouncedRoutes({ env, clusterId, fabric, changed })
  }

  /**
   * Returns undefined once this node knows the routes of its seeds and hubs. The promise resolves
   * with false if the node stops before that.
   */
  learning(): Promise<boolean> | undefined {
    if (this.#waiting === undefined && this.#hasLearned()) return undefined
    this.#waiting ??= {
      learned: Promise.withResolvers(),
      cancelPolls: this.#env.timers.every(STARTING_POLL_MS, () => {
        if (this.#hasLearned()) this.#endWait(true)
      }),
    }
    return this.#waiting.learned.promise
  }

  linked(nodeId: string, isUp: boolean): void {
    this.routes.reviewAll()
    if (!isUp) this.#forgetLostHubs()
    else if (this.#fabric.links.has(nodeId, 'queue-routes/1'))
      this.#tell(nodeId, this.#visibleTo(nodeId, this.routes.list()))
  }

  /** @throws {FrameError} If the payload is invalid. */
  receive(from: string, payload: unknown): void {
    const { is_last: isLast, queues } = readQueueRoutes(payload)
    const isForeign = this.#fabric.links.clusterOf(from) !== this.#clusterId
    const isHub = this.#isLinkOf('leaf', from)
    const sender = { isForeign, hub: isHub ? from : undefined }
    const corrections = queues.flatMap((report) => this.#take(report, sender) ?? [])
    if (isLast) this.#starting?.reporters.add(from)
    if (isLast && isHub) this.#forgetLostHubs()
    if (corrections.length > 0) this.#tell(from, corrections)
  }

  stop(): void {
    this.#endWait(false)
    this.#starting = undefined
    this.routes.stop()
  }

  /** @returns This node's own report if the sender's is outdated. */
  #take(
    told: RouteReport,
    { hub, isForeign }: { readonly hub: string | undefined; readonly isForeign: boolean },
  ): RouteReport | undefined {
    const { routes } = this
    const { cluster, patterns, queue } = told
    const isOwn = cluster === this.#clusterId
    if (!routes.allows(cluster)) return undefined
    // The catalog refuses such a queue, so this node would never see it come back.
    if (!isOwn && hub === undefined && !this.#namespaces.source(queue, cluster).allowed)
      return undefined
    // Another cluster may remind this one of its routes, but not change them.
    if (isOwn && isForeign && (patterns.length === 0 || routes.has(told))) return routes.endOf(told)
    const isLeaf = this.#fabric.hubs?.links.role === 'leaf'
    const isBehindHub = isLeaf && !isOwn && (hub !== undefined || told.is_behind_hub)
    const report = { ...told, is_behind_hub: isBehindHub }
    if (!this.#hasLearned() && report.served.length > 0) this.#starting?.served.push(report)
    return routes.learn(report, isOwn ? undefined : hub)
  }

  /** A hub that sends no reports still relays, so the last reports hold while only such remain. */
  #forgetLostHubs(): void {
    const { links } = this.#fabric
    const hubs = links.connectedWith('hub/1').filter((node) => this.#isLinkOf('leaf', node))
    const reporting = hubs.filter((hub) => links.has(hub, 'queue-routes/1'))
    if (hubs.length === 0 || reporting.length > 0) this.routes.keepHubs(reporting)
  }

  #endWait(hasLearned: boolean): void {
    this.#waiting?.cancelPolls()
    this.#waiting?.learned.resolve(hasLearned)
    this.#waiting = undefined
  }

  #hasLearned(): boolean {
    if (this.#starting === undefined) return true
    const { reporters, served, untilMs } = this.#starting
    const { hasTriedSeeds, links } = this.#fabric
    const isComplete =
      hasTriedSeeds() &&
      links.connectedWith('queue-routes/1').every((node) => reporters.has(node)) &&
      served.every((report) => this.routes.isServed(report))
    if (isComplete || this.#env.clock.monotonic() >= untilMs) this.#starting = undefined
    return this.#starting === undefined
  }

  #changed(reports: readonly RouteReport[]): void {
    const unserved = reports.filter(({ served }) => served.length === 0)
    for (const node of this.#fabric.links.connectedWith('queue-routes/1')) {
      const news = this.#visibleTo(node, this.#isLinkOf('hub', node) ? reports : unserved)
      if (news.length > 0) this.#tell(node, news)
    }
  }

  /**
   * Selects the routes whose queues a linked node can see while they are up. It would never learn
   * that another queue is back, and would refuse the publications for it for ever.
   */
  #visibleTo(nodeId: string, reports: readonly RouteReport[]): readonly RouteReport[] {
    if (this.#isLinkOf('leaf', nodeId))
      return reports.filter((one) => one.is_behind_hub || one.cluster === this.#clusterId)
    const isLeaf = this.#fabric.links.has(nodeId, 'leaf/1')
    return isLeaf ? reports : reports.filter((one) => !one.is_behind_hub)
  }

  /** Whether the link is between a hub and a leaf, and this node has the given role in it. */
  #isLinkOf(role: 'hub' | 'leaf', nodeId: string): boolean {
    const { hubs, links } = this.#fabric
    return (
      hubs?.links.role === role &&
      links.has(nodeId, role === 'hub' ? 'leaf/1' : 'hub/1') &&
      links.clusterOf(nodeId) !== this.#clusterId
    )
  }

  #tell(nodeId: string, reports: readonly RouteReport[]): void {
    const { links } = this.#fabric
    let queues: RouteReport[] = []
    let characters = 0
    for (const report of reports) {
      if (characters > FRAME_CHARACTERS) {
        links.send(nodeId, queueRoutesFrame({ is_last: false, queues }))
        queues = []
        characters = 0
      }
      queues.push(report)
      characters += JSON.stringify(report).length
    }
    links.send(nodeId, queueRoutesFrame({ is_last: true, queues }))
  }
}
