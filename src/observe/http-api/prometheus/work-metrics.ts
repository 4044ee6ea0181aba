/** The series of each subject of work and each bounded resource, from the table of measurements. */
import {
  counterBy,
  gaugeBy,
  histogramBy,
  type Metric,
  type MetricSection,
  type MetricValue,
} from '../../../core/telemetry/index.ts'
import type { ResourceReading, WorkCell, WorkKind } from '../../../core/wire/index.ts'
import type { WorkTotal } from './figures.ts'
import type { MetricSources } from './sources.ts'

const RUN_BOUNDS_SECONDS = [
  0.1, 0.5, 1, 5, 15, 60, 300, 900, 3_600, 21_600, 86_400, 604_800, 2_592_000,
]

function each(kind: WorkKind, read: (total: WorkTotal) => MetricValue | undefined) {
  return ({ figures }: MetricSources) =>
    [...(figures.work?.totals.get(kind) ?? [])].map(([name, total]) => [name, read(total)] as const)
}

/** Declares a gauge with one series for each instance of each resource. */
function perResource(
  name: string,
  help: string,
  read: (reading: ResourceReading) => number,
): Metric<MetricSources> {
  return {
    ...gaugeBy('resource', name, help, () => undefined),
    labels: ['resource', 'name'],
    overflow: 'highest',
    read: ({ figures }) =>
      (figures.work?.resources ?? []).map((reading) => ({
        labels: [reading.resource, reading.name ?? ''],
        value: read(reading),
      })),
  }
}

/** Declares the count, the failures and the duration of one kind of work. */
function timed(kind: WorkKind, label: string, name: string, what: string): Metric<MetricSources>[] {
  return [
    counterBy(
      label,
      `${name}s`,
      `${what} that ended.`,
      each(kind, ({ count }) => count),
    ),
    counterBy(
      label,
      `${name}_failures`,
      `${what} that failed.`,
      each(kind, ({ failures }) => failures),
    ),
    {
      ...histogramBy(
        label,
        `${name}_duration_seconds`,
        `${what}, by their duration.`,
        each(kind, ({ duration }) => duration),
      ),
      boundsSeconds: kind === 'run' ? RUN_BOUNDS_SECONDS : undefined,
    },
  ]
}

/** Declares a gauge with one series for each level that has the value. */
function perLevel(
  name: string,
  help: string,
  read: (cell: WorkCell) => number | undefined,
): Metric<MetricSources> {
  return {
    ...gaugeBy('kind', name, help, () => undefined),
    labels: ['kind', 'name', 'operation'],
    overflow: 'highest',
    read: ({ figures }) =>
      (figures.work?.levels ?? []).flatMap((row) => {
        const value = read(row.cell)
        const labels = [row.kind, row.name, row.labels.operation ?? '']
        return value === undefined ? [] : [{ labels, value }]
      }),
  }
}

export const workMetrics: readonly MetricSection<MetricSources>[] = [
  {
    title: 'Functions, queue handlers and resources',
    metrics: [
      counterBy(
        'function',
        'function_calls',
        'Calls that ran on this node. The series of functions, queue handlers and routes advance every 10 seconds.',
        each('call', ({ count }) => count),
      ),
      counterBy(
        'function',
        'function_failures',
        'Calls that ran on this node and failed.',
        each('call', ({ failures }) => failures),
      ),
      counterBy(
        'function',
        'function_calls_refused',
        'Calls that this node refused. Functions that have never run here count as other.',
        each('call', ({ losses }) => losses.refused ?? 0),
      ),
      counterBy(
        'function',
        'function_calls_abandoned',
        'Calls whose caller gave up. Functions that have never run here count as other.',
        each('call', ({ losses }) => losses.abandoned ?? 0),
      ),
      histogramBy(
        'function',
        'function_duration_seconds',
        'Duration of the calls that ran on this node.',
        each('call', ({ duration }) => duration),
      ),
      counterBy(
        'queue',
        'queue_handler_runs',
        'Deliveries that ended, with or without success.',
        each('message', ({ count }) => count),
      ),
      counterBy(
        'queue',
        'queue_handler_failures',
        'Deliveries that were rejected, timed out or lost their consumer.',
        each('message', ({ failures }) => failures),
      ),
      histogramBy(
        'queue',
        'queue_handler_duration_seconds',
        'Time from the delivery of a message to its acknowledgement or failure.',
        each('message', ({ duration }) => duration),
      ),
      histogramBy(
        'queue',
        'queue_wait_seconds',
        'Time that messages spent in the queue before their delivery.',
        each('message', ({ wait }) => wait),
      ),
      perResource('resource_used', 'How much of a bounded resource is in use.', ({ used }) => used),
      perResource('resource_limit', 'The limit of a bounded resource.', ({ limit }) => limit),
    ],
  },
  {
    title: 'Workflows, dependencies and levels',
    metrics: [
      ...timed('run', 'workflow', 'workflow_run', 'Runs of workflows'),
      ...timed('route', 'route', 'http_route_request', "Requests to the application's HTTP routes"),
      ...timed('dependency', 'dependency', 'dependency_request', 'Requests to dependencies'),
      ...timed('database', 'database', 'database_statement', 'Statements of this node'),
      counterBy(
        'door',
        'admission_refusals',
        'Logins, connections, subscriptions and requests that were refused before any work began.',
        each('admission', ({ losses }) => losses.refused ?? 0),
      ),
      perLevel(
        'work_level',
        'Open work, and the levels of the database and the process. Only one replica reports what replicas share.',
        ({ level }) => level,
      ),
      perLevel('work_level_limit', 'The most that a level can reach.', ({ limit }) => limit),
      perLevel(
        'work_oldest_seconds',
        'Age of the oldest thing that a level counts.',
        ({ oldest_ms: ms }) => ms && ms / 1000,
      ),
    ],
  },
]
