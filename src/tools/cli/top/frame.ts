/** Renders one frame of `mpreg top` as plain text of a given size, so that tests can inspect it. */
import type { NodeFacts } from '../../../core/telemetry/index.ts'
import { numberAt, textAt } from '../output/json-value.ts'
import { printable } from '../output/lines.ts'

export interface TopNode {
  readonly facts: NodeFacts
  /** The response body of `/metrics/unified`, if the node returned one. */
  readonly unified: unknown
  /** The response body of `/health/summary`, if the node returned one. */
  readonly health: unknown
  /** The response body of `/mgmt/v1/nodes/{id}` about the node itself, if it returned one. */
  readonly detail?: unknown
}

export interface TopView {
  /** When the data was collected, in Unix seconds. */
  readonly takenAt: number
  readonly nodes: readonly TopNode[]
  /** The display names of the nodes that did not answer. */
  readonly unreachable: readonly string[]
  /** One line for each node that answered but returned no facts, including the reason. */
  readonly undiagnosed?: readonly string[]
  /** The number of known nodes whose monitoring address is unknown. */
  readonly unmonitored: number
  /**
   * How operators have marked each node's problems, such as `silenced`, by node URL. By default
   * there are no marks.
   */
  readonly marks?: ReadonlyMap<string, string>
}

export interface FrameSize {
  /**
   * The width in characters. With `Infinity`, nothing is truncated and each column is as wide as
   * its content.
   */
  readonly width: number
  readonly height: number
}

/** Colours a text that has already been padded or truncated to its final width. */
export type Paint = (style: 'title' | 'good' | 'bad' | 'dim', text: string) => string

const ABSENT = '-'
const NODE_WIDTH_MIN = 12

interface Column {
  readonly head: string
  readonly width: number
  value(node: TopNode): string
}

const columns: readonly Column[] = [
  { head: 'CLUSTER', width: 12, value: ({ facts }) => facts.cluster_id ?? ABSENT },
  { head: 'HEALTH', width: 11, value: ({ health }) => healthOf(health) ?? ABSENT },
  { head: 'RPC/s', width: 8, value: (node) => fixed(callsOf(node).perSecond, 1) },
  { head: 'p95 ms', width: 8, value: (node) => fixed(callsOf(node).p95Ms, 1) },
  { head: 'ERR %', width: 7, value: (node) => fixed(callsOf(node).failedPercent, 1) },
  metricColumn('PUB/s', 8, 'pubsub', 'requests_per_second'),
  { head: 'PEERS', width: 7, value: peersText },
  {
    head: 'ROUTES',
    width: 7,
    value: ({ facts }) => whole(numberAt(facts.routes, 'routes_active')),
  },
  {
    head: 'LOOP ms',
    width: 8,
    value: ({ facts }) => fixed(ofProcess(facts, 'loop_delay_p99_ms'), 1),
  },
  { head: 'CPU %', width: 7, value: ({ facts }) => fixed(ofProcess(facts, 'cpu_percent'), 0) },
  {
    head: 'RSS MB',
    width: 7,
    value: ({ facts }) => fixed(megabytes(ofProcess(facts, 'rss_bytes')), 0),
  },
]

function markColumn(marks: ReadonlyMap<string, string>): Column {
  return { head: 'MARKED', width: 12, value: ({ facts }) => marks.get(facts.node_id) ?? ABSENT }
}

/** Defines a column that shows a metric of one of the node's systems. */
function metricColumn(head: string, width: number, system: string, field: string): Column {
  return { head, width, value: ({ unified }) => fixed(metric(unified, system, field), 1) }
}

/**
 * Returns the numbers of the calls that ran on a node. A node without the management API reports
 * only the calls that entered there.
 */
function callsOf({ detail, unified }: TopNode) {
  const isKnown = numberAt(detail, 'node', 'calls_per_second') !== undefined
  const read = (vital: string, field: string) =>
    isKnown ? numberAt(detail, 'node', vital) : metric(unified, 'rpc', field)
  return {
    perSecond: read('calls_per_second', 'requests_per_second'),
    p95Ms: read('p95_ms', 'p95_latency_ms'),
    failedPercent: read('failed_percent', 'error_rate_percent'),
  }
}

function ofProcess({ process }: NodeFacts, field: string): number | undefined {
  return numberAt(process, field)
}

function healthOf(health: unknown): string | undefined {
  return textAt(health, 'health_summary', 'overall', 'status')
}

/**
 * Renders the view as at most `height` lines of at most `width` characters. If some rows do not
 * fit, the last line says how many.
 */
export function topFrame(
  view: TopView,
  { height, width }: FrameSize,
  paint: Paint = (_style, text) => text,
): string[] {
  const isCut = Number.isFinite(width)
  const { marks = new Map() } = view
  const all = marks.size === 0 ? columns : columns.toSpliced(2, 0, markColumn(marks))
  const fit = isCut
    ? columnsThatFit(all, width)
    : all.map((column) => wideEnough(column, view.nodes))
  const nodeWidth = isCut
    ? Math.max(NODE_WIDTH_MIN, width - fit.reduce((sum, column) => sum + column.width + 1, 0))
    : longest(NODE_WIDTH_MIN, view.nodes, ({ facts }) => facts.node_id)
  const header = cut(
    ['NODE'.padEnd(nodeWidth), ...fit.map(({ head, width }) => head.padStart(width))].join(' '),
    width,
  )
  const lines = [
    paint('title', cut(headline(view), width)),
    cut(totals(view), width),
    '',
    paint('dim', header),
  ]
  const problems = view.unreachable.map((name) => {
    const mark = marks.get(name)
    const text = cut(`${name}  does not answer${mark === undefined ? '' : ` (${mark})`}`, width)
    return paint(mark === undefined ? 'bad' : 'dim', text)
  })
  const undiagnosed = (view.undiagnosed ?? []).map((line) => paint('dim', cut(line, width)))
  const rows = [
    ...problems,
    ...undiagnosed,
    ...view.nodes.map((node) => row(node, fit, nodeWidth, width, paint)),
  ]
  const space = height - lines.length
  if (rows.length <= space) return [...lines, ...rows]
  const shown = Math.max(0, space - 1)
  return [
    ...lines,
    ...rows.slice(0, shown),
    paint('dim', cut(`… and ${rows.length - shown} more`, width)),
  ].slice(0, height)
}

function row(
  node: TopNode,
  fit: readonly Column[],
  nodeWidth: number,
  width: number,
  paint: Paint,
): string {
  const name = printable(node.facts.node_id)
  const cells = fit.map((column) =>
    cut(printable(column.value(node)), column.width).padStart(column.width),
  )
  const text = cut([cutInFront(name, nodeWidth).padEnd(nodeWidth), ...cells].join(' '), width)
  const status = healthOf(node.health)
  if (status === undefined) return paint('dim', text)
  return status === 'healthy' ? text : paint('bad', text)
}

function headline({ nodes, takenAt, unmonitored, unreachable }: TopView): string {
  const time = new Date(takenAt * 1000).toTimeString().slice(0, 8)
  const clusters = new Set(nodes.map(({ facts }) => facts.cluster_id)).size
  const missing = [
    ...(unreachable.length > 0 ? [`not answering ${unreachable.length}`] : []),
    ...(unmonitored > 0 ? [`without known monitoring ${unmonitored}`] : []),
  ]
  return `mpreg top  ${time}  nodes ${nodes.length}  clusters ${clusters}${missing.length > 0 ? `  ${missing.join('  ')}` : ''}`
}

/**
 * Returns the summary line, with rates summed over all nodes and the worst value for metrics that
 * cannot be summed. Nodes without a value are skipped.
 */
function totals({ nodes }: TopView): string {
  const of = (system: string, field: string) =>
    nodes
      .map(({ unified }) => metric(unified, system, field))
      .filter((value) => value !== undefined)
  const calls = (what: keyof ReturnType<typeof callsOf>) =>
    nodes.flatMap((node) => callsOf(node)[what] ?? [])
  const sum = (values: readonly number[]) =>
    values.length === 0 ? undefined : values.reduce((total, value) => total + value, 0)
  const worst = (values: readonly number[]) =>
    values.length === 0 ? undefined : Math.max(...values)
  const delays = nodes
    .map(({ facts }) => ofProcess(facts, 'loop_delay_p99_ms'))
    .filter((value) => value !== undefined)
  return [
    `rpc ${fixed(sum(calls('perSecond')), 1)}/s`,
    `pub/sub ${fixed(sum(of('pubsub', 'requests_per_second')), 1)}/s`,
    `worst p95 ${fixed(worst(calls('p95Ms')), 1)} ms`,
    `worst errors ${fixed(worst(calls('failedPercent')), 1)} %`,
    `worst loop delay ${fixed(worst(delays), 1)} ms`,
  ].join('   ')
}

/** Returns as many columns, starting from the left, as fit beside the node name. */
function columnsThatFit(all: readonly Column[], width: number): readonly Column[] {
  let used = NODE_WIDTH_MIN
  return all.filter((column) => {
    used += column.width + 1
    return used <= width
  })
}

function wideEnough(column: Column, nodes: readonly TopNode[]): Column {
  return { ...column, width: longest(column.width, nodes, column.value) }
}

/** Returns the length of the longest text, but no less than `atLeast`. */
function longest(
  atLeast: number,
  nodes: readonly TopNode[],
  textOf: (node: TopNode) => string,
): number {
  return nodes.reduce((most, node) => Math.max(most, printable(textOf(node)).length), atLeast)
}

function peersText({ facts }: TopNode): string {
  const present = facts.peers.filter(({ departed }) => !departed)
  return `${present.filter(({ linked }) => linked).length}/${present.length}`
}

function metric(unified: unknown, system: string, field: string): number | undefined {
  return numberAt(unified, 'unified_metrics', system, field)
}

function megabytes(bytes: number | undefined): number | undefined {
  return bytes === undefined ? undefined : bytes / 1024 / 1024
}

function fixed(value: number | undefined, digits: 0 | 1): string {
  return value === undefined ? ABSENT : value.toFixed(digits)
}

function whole(value: number | undefined): string {
  return value === undefined ? ABSENT : String(value)
}

/** Truncates text at the front, because node URLs differ at the end. */
function cutInFront(text: string, width: number): string {
  return text.length <= width ? text : `…${text.slice(text.length - Math.max(0, width - 1))}`
}

function cut(text: string, width: number): string {
  return text.length <= width ? text : `${text.slice(0, Math.max(0, width - 1))}…`
}
