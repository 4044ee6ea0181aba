/**
 * Builds the timeline of a call from the reports of the nodes on its path.
 *
 * Each node times its work with its own clock, and timestamps from different nodes are never
 * subtracted. What is known exactly is how long each node took, from receiving the request to
 * sending the answer. The difference between two consecutive nodes is the network round-trip time
 * between them. Placing a node's start on a common time axis requires assuming that both directions
 * took equally long, so such an offset is an estimate.
 */
import type { TraceHop } from '../../client.ts'

export interface TimelineRow {
  /** The number of hops from the caller to this node. */
  readonly hop: number
  readonly node: string
  /** The kind of work, or `no report` for a node on the path that reported nothing. */
  readonly event: string
  readonly subject: string | null
  /** The start time relative to the client's call, or null if it is unknown. */
  readonly offset_ms: number | null
  readonly offset_estimated: boolean
  /**
   * The duration measured by the clock of `node`, or null if it is unknown. For a forwarded call,
   * it lasts until the answer has passed back through the node.
   */
  readonly took_ms: number | null
  /**
   * The round-trip network time between this node and the previous node that reported. It is null
   * if there was no network hop or the time is unknown.
   */
  readonly network_ms: number | null
  readonly error: string | null
  readonly attributes: Readonly<Record<string, unknown>>
}

export function timelineOf(call: TraceHop): TimelineRow[] {
  return withinNode(call, 0, 0, false)
}

/** Returns the rows for one span of work and everything nested in it. */
function withinNode(
  hop: TraceHop,
  depth: number,
  offsetMs: number | null,
  isEstimated: boolean,
  networkMs: number | null = null,
): TimelineRow[] {
  const { at, attributes, error, event, hops, node, subject, took_ms } = hop
  const row: TimelineRow = {
    hop: depth,
    node,
    event,
    subject,
    offset_ms: rounded(offsetMs),
    offset_estimated: isEstimated,
    took_ms,
    network_ms: rounded(networkMs),
    error,
    attributes,
  }
  const parts =
    event === 'call'
      ? rowsAlongPath(hop, depth, offsetMs, isEstimated)
      : // These spans are on the same node, so their timestamps can be subtracted.
        hops.flatMap((part) => withinNode(part, depth, later(offsetMs, part.at - at), isEstimated))
  return [row, ...parts]
}

function later(offsetMs: number | null, seconds: number): number | null {
  return offsetMs === null ? null : offsetMs + seconds * 1000
}

/** A node on the path of a call. */
interface PathNode {
  readonly node: string
  /** The first span that the node reported, or undefined if it reported nothing. */
  readonly work: TraceHop | undefined
  /** The time from receiving the request to sending the answer, or undefined if it is unknown. */
  readonly elapsedMs: number | undefined
}

function pathNodesOf({ attributes, hops, node: caller }: TraceHop): PathNode[] {
  const reported = new Map<string, PathNode>()
  for (const hop of hops) {
    if (hop.node === caller) continue
    const before = reported.get(hop.node)
    if (hop.event === 'return') {
      if (before?.work !== undefined)
        reported.set(hop.node, { ...before, elapsedMs: (hop.at - before.work.at) * 1000 })
    } else if (before === undefined) {
      const isLast = hop.event !== 'forward'
      reported.set(hop.node, {
        node: hop.node,
        work: hop,
        elapsedMs: isLast ? hop.took_ms : undefined,
      })
    }
  }
  const silent = (node: string): PathNode => ({ node, work: undefined, elapsedMs: undefined })
  const path = textList(attributes['mpreg.path']).filter((node) => node !== caller)
  const passed = path.length > 0 ? path : [...reported.keys()]
  const target = attributes['mpreg.target_node']
  if (passed.length === 0 && typeof target === 'string') return [silent(target)]
  return passed.map((node) => reported.get(node) ?? silent(node))
}

const NO_REPORT = {
  event: 'no report',
  subject: null,
  offset_ms: null,
  offset_estimated: false,
  took_ms: null,
  network_ms: null,
  error: null,
  attributes: {},
}

function rowsAlongPath(
  call: TraceHop,
  depth: number,
  offsetMs: number | null,
  isEstimated: boolean,
): TimelineRow[] {
  // These are the connection attempts that the call waited for before it could be sent.
  const dials = call.hops.filter(({ event, node }) => node === call.node && event === 'dial')
  const rows = dials.flatMap((dial) =>
    withinNode(dial, depth, later(offsetMs, dial.at - call.at), isEstimated),
  )
  const waitedMs = dials.reduce((sum, dial) => sum + dial.took_ms, 0)
  let before: { readonly offsetMs: number | null; readonly elapsedMs: number } = {
    offsetMs: offsetMs === null ? null : offsetMs + waitedMs,
    elapsedMs: call.took_ms - waitedMs,
  }
  for (const [index, { elapsedMs, node, work }] of pathNodesOf(call).entries()) {
    const hop = depth + index + 1
    if (work === undefined) {
      rows.push({ hop, node, ...NO_REPORT })
      continue
    }
    const between = elapsedMs === undefined ? null : before.elapsedMs - elapsedMs
    const start =
      between === null || before.offsetMs === null ? null : before.offsetMs + between / 2
    const shown =
      elapsedMs === undefined ? work : { ...work, took_ms: rounded(elapsedMs) as number }
    rows.push(...withinNode(shown, hop, start, true, between))
    if (elapsedMs !== undefined) before = { offsetMs: start, elapsedMs }
  }
  return rows
}

function textList(value: unknown): readonly string[] {
  return Array.isArray(value) ? value.filter((one) => typeof one === 'string') : []
}

/** Rounds milliseconds to microsecond precision. */
function rounded(ms: number | null): number | null {
  return ms === null ? null : Math.round(ms * 1000) / 1000
}
