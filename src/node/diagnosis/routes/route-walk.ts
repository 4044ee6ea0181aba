/**
 * Walks the route to a cluster, and finds the hop at which it ends. No function is run.
 *
 * The walk first goes where a call would go. A node that lacks a route is rarely the one at fault,
 * because routes are announced from the destination backwards. So the walk then searches for the
 * link at which the announcements stop: first along the route that was last known, and then
 * breadth-first over all links.
 */
import { isHopLost, type RouteBreak } from '../../../core/telemetry/index.ts'
import type { RunningFabric } from '../../host/index.ts'
import type { Hop } from './hop-decisions.ts'
import { ownHop } from './hop-decisions.ts'
import { askHop, isQuestionRefused, outOfTime, PATH_NODES_MAX } from './hop-questions.ts'
import type { HopReport } from './hop-report.ts'

export interface WalkedRoute {
  /** The nodes that have answered on the way to the cluster or to the break, this node first. */
  readonly hops: readonly Hop[]
  /**
   * Whether a call would now reach the cluster, or a node that has a route to it and withholds it.
   * A route that is withheld or keeps expiring also has an `end`.
   */
  readonly arrives: boolean
  readonly end: RouteBreak | undefined
  readonly questions: number
}

export interface WalkOptions {
  /** The function of the call, and the node of the destination that has it or had it. */
  readonly fun?: string | undefined
  readonly node?: string | undefined
  /**
   * Whether to ask the other nodes of the destination too, each of which admits calls by itself.
   */
  readonly asksSiblings?: boolean
  readonly timeoutMs?: number | undefined
}

/** A node that has answered. */
interface Visit {
  readonly hop: Hop
  readonly report: HopReport
  readonly from: Visit | undefined
}

interface Ending {
  /** The last node that has answered. */
  readonly last: Visit | undefined
  readonly end: RouteBreak | undefined
  readonly arrives?: true
}

type Links = 'last route' | 'all'

const WALK_MS = 4_500
/** A question that has less time than this is not asked. */
const ANSWER_MS_MIN = 1_000
const HOP_MS_MIN = 2_500
/** One hop may use this share of a longer walk. */
const HOP_SHARE = 0.2
const QUESTIONS_MAX = 100
const SIBLINGS_MAX = 8

export async function walkRoute(
  running: RunningFabric,
  target: string,
  options: WalkOptions = {},
): Promise<WalkedRoute> {
  const walk = new RouteWalk(running, target, options)
  const { arrives = false, end, last } = await walk.follow()
  return { hops: trailOf(last).map(({ hop }) => hop), arrives, end, questions: walk.questions }
}

class RouteWalk {
  questions = 0
  readonly #running: RunningFabric
  readonly #target: string
  readonly #options: WalkOptions
  readonly #deadlineMs: number
  readonly #hopMs: number
  /** The nodes that cannot be passed, which are asked only once. */
  readonly #closed = new Map<string, Ending>()

  constructor(running: RunningFabric, target: string, options: WalkOptions) {
    const { timeoutMs = WALK_MS } = options
    this.#running = running
    this.#target = target
    this.#options = options
    this.#deadlineMs = running.host.env.clock.monotonic() + timeoutMs
    this.#hopMs = Math.max(HOP_MS_MIN, HOP_SHARE * timeoutMs)
  }

  /** Goes where a call would go, which includes the guesses of nodes that have no route. */
  async follow(): Promise<Ending> {
    let step = await this.#visit(ownHop(this.#running), undefined)
    while ('report' in step) {
      if (step.hop.cluster_id === this.#target) return this.#enter(step)
      const next = nextOfCall(step, this.#target)
      const { has_route: hasRoute, withheld } = step.report
      if (next === undefined && hasRoute && withheld)
        return { last: step, arrives: true, end: withheld }
      step = next === undefined ? { last: step, end: undefined } : await this.#visit(next, step)
    }
    const trail = trailOf(step.last)
    const start = trail.find(({ report }) => !report.is_planned)
    if (start === undefined && step.end !== undefined) return step
    if (start === undefined || start.report.is_too_far || hopsLeftAfter(start) < 0)
      return { last: step.last, end: outOfHops(trail) }
    const found = start.report.is_link_state_only
      ? await this.#searchLinkState(start)
      : ((await this.#search(start, 'last route')) ?? (await this.#search(start, 'all')))
    const hidden = [...this.#closed.values()].find(({ end }) => isHidden(end))
    return found ?? hidden ?? { last: start, end: { ...start.hop, reason: 'no_route' } }
  }

  /** Goes on from the first node of the destination to those that may run the call. */
  async #enter(first: Visit): Promise<Ending> {
    const { asksSiblings, node } = this.#options
    // Each node of the destination announces the route with its own lifetime.
    const isExpiring = hasJustExpired(first)
    const siblings = first.report.neighbors.filter(
      ({ cluster_id, node_id }) =>
        cluster_id === this.#target && (asksSiblings || isExpiring || node_id === node),
    )
    const steps = await Promise.all(
      siblings.slice(0, SIBLINGS_MAX).map((hop) => this.#visit(hop, first)),
    )
    const ends = steps.flatMap((step) => ('end' in step && step.end ? step.end : []))
    const refusal = ends.find(
      (end) => !isHidden(end) && !isHopLost(end) && (asksSiblings || end.node_id === node),
    )
    // Other nodes of the destination may still run a call that is not meant for this one.
    if (refusal) return { last: first, end: refusal, ...(asksSiblings && { arrives: true }) }
    const visits = [first, ...steps.filter((step) => 'report' in step)]
    const runner = visits.find(({ hop }) => hop.node_id === node)
    const fault = runner && answerFault(runner)
    if (fault) return { last: runner, end: fault }
    const [end] = isExpiring ? visits.flatMap((one) => expiry(one) ?? []) : []
    return { last: runner ?? first, arrives: true, end }
  }

  /** Only a node on the route that was last known can be at fault for its loss. */
  async #searchLinkState(start: Visit): Promise<Ending | undefined> {
    const seen = new Set(trailOf(start).map(({ hop }) => hop.node_id))
    for (let level = [start]; level.length > 0;) {
      for (const last of level) {
        const end = last.report.lost ?? last.report.link_state_fault
        if (end !== undefined) return { last, end }
      }
      const steps = await Promise.all(
        level.flatMap((from) => this.#visitNeighbors(from, 'last route', seen)),
      )
      level = steps.filter((step) => 'report' in step)
    }
    return [...this.#closed.values()].find(({ end }) => !isHidden(end))
  }

  async #search(start: Visit, links: Links): Promise<Ending | undefined> {
    const seen = new Set(trailOf(start).map(({ hop }) => hop.node_id))
    let level = [start]
    while (level.length > 0) {
      const cutOff = level.find(({ report }) => report.lost !== undefined)
      if (cutOff !== undefined) return { last: cutOff, end: cutOff.report.lost }
      const steps = await Promise.all(
        level.flatMap((from) => this.#visitNeighbors(from, links, seen)),
      )
      level = steps.filter((step) => 'report' in step)
      for (const last of level) {
        const end = gapBefore(last) ?? (last.hop.cluster_id === this.#target && expiry(last))
        if (end) return { last, end }
      }
      if (links === 'last route' && level.length === 0) return steps.find((step) => 'end' in step)
    }
    return undefined
  }

  #visitNeighbors(from: Visit, links: Links, seen: Set<string>): Promise<Visit | Ending>[] {
    const { has_route: hasRoute, last_cluster: lastCluster, neighbors } = from.report
    return neighbors.flatMap((hop) => {
      const isWanted = hop.cluster_id === lastCluster || (links === 'all' && !hasRoute)
      if (!isWanted || seen.has(hop.node_id)) return []
      seen.add(hop.node_id)
      return this.#visit(hop, from)
    })
  }

  async #visit(hop: Hop, from: Visit | undefined): Promise<Visit | Ending> {
    const known = this.#closed.get(hop.node_id)
    if (known !== undefined) return known
    const path = [...trailOf(from).map((one) => one.hop), hop]
    const refusal = path
      .map((one) => this.#closed.get(one.node_id))
      .find((one) => isQuestionRefused(one?.end))
    if (refusal !== undefined) return refusal
    const leftMs = this.#deadlineMs - this.#running.host.env.clock.monotonic()
    if (leftMs < ANSWER_MS_MIN && from !== undefined) return this.#close(hop, from, outOfTime(hop))
    if (this.questions >= QUESTIONS_MAX || path.length > PATH_NODES_MAX) {
      const detail = 'where the walk reached its limit of questions'
      return this.#close(hop, from, { ...hop, reason: 'unseen', detail })
    }
    const { fun } = this.#options
    this.questions++
    const answer = await askHop(this.#running, {
      target: this.#target,
      path,
      ...(from && { hops_left: hopsLeftAfter(from) }),
      timeout_ms: Math.min(leftMs, this.#hopMs),
      ...(fun !== undefined && { fun }),
    })
    if ('end' in answer) return this.#close(hop, from, answer.end)
    return { hop, report: answer.report, from }
  }

  #close(hop: Hop, last: Visit | undefined, end: RouteBreak): Ending {
    this.#closed.set(hop.node_id, { last, end })
    // The node that has refused may be a relay.
    if (isQuestionRefused(end)) this.#closed.set(end.node_id, { last, end })
    return { last, end }
  }
}

function trailOf(last: Visit | undefined): Visit[] {
  return last === undefined ? [] : [...trailOf(last.from), last]
}

/** Returns whether the node may know more than it could say. */
function isHidden(end: RouteBreak | undefined): boolean {
  return end?.reason === 'unseen' || end?.reason === 'silent'
}

function hopsLeftAfter({ from, report }: Visit): number {
  return Math.min(report.hops_max, from ? hopsLeftAfter(from) : report.hops_max) - 1
}

/** Applies the limits of `nextHeaders`, and the shortcut to a linked node of `mayLeaveCluster`. */
function nextOfCall(visit: Visit, target: string): Hop | undefined {
  const trail = trailOf(visit)
  const budget = Math.min(...trail.map(({ report }) => report.hops_max))
  if (trail.length - 1 > budget) return undefined
  const { neighbors, next } = visit.report
  const mayLeave = new Set(trail.map(({ hop }) => hop.cluster_id)).size <= budget
  if (!mayLeave || next?.cluster_id === target) return next
  return neighbors.find((one) => one.cluster_id === target) ?? next
}

/** A call carries the lowest limit on its path, so the node that drops it may not be at fault. */
function outOfHops(trail: readonly Visit[]): RouteBreak {
  const { hop, report } = trail.reduce((a, b) => (b.report.hops_max < a.report.hops_max ? b : a))
  return { ...hop, reason: 'out_of_hops', detail: `${report.hops_max}` }
}

/** An answer carries the limit of the node that has run the call, and each relay uses one hop. */
function answerFault(runner: Visit): RouteBreak | undefined {
  const relays = trailOf(runner).length - 2
  return relays > runner.report.hops_max
    ? { ...runner.hop, reason: 'answer_out_of_hops' }
    : undefined
}

/** Returns why the route that this node has does not get to the node before it. */
function gapBefore({ from, hop, report }: Visit): RouteBreak | undefined {
  if (from === undefined || from.report.has_route || !report.has_route) return undefined
  return (
    report.withheld ?? from.report.rejected.find(({ peer }) => peer?.cluster_id === hop.cluster_id)
  )
}

/** Names the node that lets the route live no longer than the destination takes to renew it. */
function expiry(destination: Visit): RouteBreak | undefined {
  const { announce_seconds: every } = destination.report
  const short = trailOf(destination).findLast(({ report }) => report.lifetime_seconds <= every)
  if (short === undefined) return undefined
  const detail = `fabric_route_ttl_seconds is ${short.report.ttl_seconds}, but the route is announced every ${every} s`
  return { ...short.hop, reason: 'expired', detail }
}

/** A walk may fall into the seconds in which a route that keeps expiring is valid. */
function hasJustExpired(destination: Visit): boolean {
  const trail = trailOf(destination)
  const within = 2 * destination.report.announce_seconds
  // A node that is linked to the destination needs no route.
  return (
    trail.length > 2 &&
    trail.some(({ report: { expired_seconds_ago: ago } }) => ago !== undefined && ago <= within)
  )
}
