/**
 * Summarises dial attempts from the MPREG_DEBUG_PEER_DIAL and MPREG_DEBUG_DISCOVERY_LOOP lines of a
 * log: why they failed, how long they took, and which nodes have discovered the least.
 */
import { copiedText } from '../../../core/base/index.ts'
import { pairs } from '../report.ts'
import { defineTool } from '../tool.ts'
import { analysed } from './analyser.ts'
import { type DiagnosticLine, numberIn, writerOf } from './diagnostic-line.ts'
import { createDurations, type DurationSummary } from './durations.ts'

export const dialOutcomes = defineTool({
  options: {
    log: { kind: 'text', value: 'file', help: 'log of one or more nodes', isRequired: true },
  },
  run: ({ log }) =>
    analysed(log, createDialOutcomes(), (report) => [`log=${log}`, ...linesOf(report)]),
})

const LISTED_MAX = 8

/** A failure is assigned to the first class whose pattern matches its error. */
const failureClasses = [
  ['http_503', /http 503/i],
  ['timeout', /connection timeout/i],
  ['connect_refused', /connect call failed|ECONNREFUSED/i],
  ['max_retries', /max reconnection attempts reached/i],
] as const

type DialOutcomes = ReturnType<ReturnType<typeof createDialOutcomes>['report']>

/** @internal */
export function createDialOutcomes() {
  const successes = createDurations()
  const failures = createDurations()
  const classes: Record<string, number> = {}
  const urls = new Map<string, number>()
  const latest = new Map<string, ReturnType<typeof nodeDiscovery>>()
  let exceeded = 0

  return {
    add(line: DiagnosticLine): void {
      const { channel, fields, words } = line
      // If the log is still being written, its last line may be truncated and lack these fields.
      if (channel === 'DISCOVERY_LOOP' && fields.has('pending_catalog_updates')) {
        const discovery = nodeDiscovery(line)
        latest.set(discovery.node, discovery)
      }
      if (channel !== 'CONN' || !fields.has('elapsed')) return
      const elapsed = numberIn(line, 'elapsed')
      if (words[0] === 'connect_success') successes.add(elapsed)
      if (words[0] !== 'connect_failure') return
      failures.add(elapsed)
      if (elapsed >= numberIn(line, 'timeout')) exceeded++
      const error = fields.get('error') ?? ''
      const kind = failureClasses.find(([, pattern]) => pattern.test(error))?.[0] ?? 'other'
      classes[kind] = (classes[kind] ?? 0) + 1
      const url = copiedText(fields.get('url') ?? '')
      urls.set(url, (urls.get(url) ?? 0) + 1)
    },
    report() {
      const nodes = [...latest.values()]
      const least = (numbers: readonly number[]): number =>
        Math.min(...orNone(numbers.filter((number) => number >= 0)))
      return {
        connect_successes: successes.count,
        connect_failures: failures.count,
        failure_classes: classes,
        // The number of failed attempts that used up their whole timeout.
        failure_timeout_exceeded: exceeded,
        success_elapsed_seconds: successes.summary(),
        failure_elapsed_seconds: failures.summary(),
        top_failure_urls: [...urls]
          .map(([url, count]) => ({ url, failures: count }))
          .sort((a, b) => b.failures - a.failures || (a.url < b.url ? -1 : 1))
          .slice(0, LISTED_MAX),
        // A minimum of -1 means that no node has that table.
        latest_discovery_summary:
          nodes.length === 0
            ? null
            : {
                nodes: nodes.length,
                min_function_catalog: least(nodes.map((node) => node.function_catalog)),
                min_node_catalog: least(nodes.map((node) => node.node_catalog)),
                min_peer_directory: least(nodes.map((node) => node.peer_directory)),
                max_pending_catalog: Math.max(...nodes.map((node) => node.pending_catalog)),
              },
        lowest_connected_nodes: nodes
          .sort(
            (a, b) =>
              a.connected_ratio - b.connected_ratio ||
              a.function_catalog - b.function_catalog ||
              (a.node < b.node ? -1 : 1),
          )
          .slice(0, LISTED_MAX),
      }
    },
  }
}

function nodeDiscovery(line: DiagnosticLine) {
  return {
    node: copiedText(line.fields.get('node') ?? ''),
    name: writerOf(line),
    connected_ratio: numberIn(line, 'connected_ratio'),
    function_catalog: numberIn(line, 'function_catalog_discovered'),
    node_catalog: numberIn(line, 'node_catalog_discovered'),
    peer_directory: numberIn(line, 'peer_directory_discovered'),
    pending_catalog: numberIn(line, 'pending_catalog_updates'),
  }
}

function orNone(numbers: readonly number[]): readonly number[] {
  return numbers.length === 0 ? [-1] : numbers
}

function linesOf(report: DialOutcomes): string[] {
  const {
    connect_failures: failures,
    failure_classes: classes,
    latest_discovery_summary: summary,
  } = report
  return [
    `connect_successes=${report.connect_successes}`,
    `connect_failures=${failures}`,
    `failure_classes=${Object.entries(classes)
      .map(([kind, count]) => `${kind}:${count}`)
      .join(',')}`,
    `failure_timeout_exceeded=${report.failure_timeout_exceeded}/${failures}`,
    `success_elapsed_seconds=${durationText(report.success_elapsed_seconds)}`,
    `failure_elapsed_seconds=${durationText(report.failure_elapsed_seconds)}`,
    'top_failure_urls:',
    ...report.top_failure_urls.map(({ failures: count, url }) => `  ${url} failures=${count}`),
    ...(summary === null
      ? ['latest_discovery_summary=none']
      : [`latest_discovery_summary=${pairs(summary)}`]),
    'lowest_connected_nodes:',
    ...report.lowest_connected_nodes.map(({ node, ...rest }) => `  ${node} ${pairs(rest)}`),
    verdictOf(report),
  ]
}

function verdictOf({
  connect_failures: failures,
  connect_successes: successes,
  failure_classes: classes,
}: DialOutcomes): string {
  if (failures + successes === 0)
    return 'The log has no connection attempts: start the node with MPREG_DEBUG_PEER_DIAL=1.'
  const [most] = Object.entries(classes).sort(([, a], [, b]) => b - a)
  return `${failures} of ${failures + successes} attempts to connect failed${most === undefined ? '.' : `, ${most[1]} of them with ${most[0]}.`}`
}

function durationText(summary: DurationSummary | null): string {
  return summary === null ? 'none' : pairs(summary)
}
