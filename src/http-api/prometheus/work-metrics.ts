/** The series of each function, queue and bounded resource, from the table of measurements. */
import {
  counterBy,
  gaugeBy,
  histogramBy,
  type Metric,
  type MetricSection,
  type MetricValue,
} from '../../telemetry/index.ts'
import type { ResourceReading } from '../../wire/index.ts'
import type { WorkTotal } from './figures.ts'
import type { MetricSources } from './sources.ts'

function each(what: 'functions' | 'queues', read: (total: WorkTotal) => MetricValue | undefined) {
  return ({ figures }: MetricSources) =>
    [...(figures.work?.[what] ?? [])].map(([name, total]) => [name, read(total)] as const)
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

export const workMetrics: readonly MetricSection<MetricSources>[] = [
  {
    title: 'Functions, queue handlers and resources',
    metrics: [
      counterBy(
        'function',
        'function_calls',
        'Calls that ran on this node. The series of functions and queue handlers advance every 10 seconds.',
        each('functions', ({ count }) => count),
      ),
      counterBy(
        'function',
        'function_failures',
        'Calls that ran on this node and failed.',
        each('functions', ({ failures }) => failures),
      ),
      counterBy(
        'function',
        'function_calls_refused',
        'Calls that this node refused. Functions that have never run here count as other.',
        each('functions', ({ losses }) => losses.refused ?? 0),
      ),
      counterBy(
        'function',
        'function_calls_abandoned',
        'Calls whose caller gave up. Functions that have never run here count as other.',
        each('functions', ({ losses }) => losses.abandoned ?? 0),
      ),
      histogramBy(
        'function',
        'function_duration_seconds',
        'Duration of the calls that ran on this node.',
        each('functions', ({ duration }) => duration),
      ),
      counterBy(
        'queue',
        'queue_handler_runs',
        'Deliveries that ended, with or without success.',
        each('queues', ({ count }) => count),
      ),
      counterBy(
        'queue',
        'queue_handler_failures',
        'Deliveries that were rejected, timed out or lost their consumer.',
        each('queues', ({ failures }) => failures),
      ),
      histogramBy(
        'queue',
        'queue_handler_duration_seconds',
        'Time from the delivery of a message to its acknowledgement or failure.',
        each('queues', ({ duration }) => duration),
      ),
      histogramBy(
        'queue',
        'queue_wait_seconds',
        'Time that messages spent in the queue before their delivery.',
        each('queues', ({ wait }) => wait),
      ),
      perResource('resource_used', 'How much of a bounded resource is in use.', ({ used }) => used),
      perResource('resource_limit', 'The limit of a bounded resource.', ({ limit }) => limit),
    ],
  },
]
