/**
 * Metrics for discovery sources: how many nodes each one lists, and how often it responds or fails.
 */
import { counterBy, gaugeBy, type MetricSection } from '../../core/telemetry/index.ts'
import type { SourceStatus } from './finder.ts'
import type { RegistrationStatus } from './registrar.ts'

export interface AutodiscoverySnapshot {
  readonly sources: readonly SourceStatus[]
  readonly registrations: readonly RegistrationStatus[]
}

export const autodiscoveryMetrics: readonly MetricSection<AutodiscoverySnapshot | undefined>[] = [
  {
    title: 'Finding clusters',
    metrics: [
      gaugeBy(
        'source',
        'discovery_source_nodes',
        'Nodes that a source lists, or listed last.',
        (snapshot) => snapshot?.sources.map(({ clusters, name }) => [name, clusters.length]),
      ),
      counterBy(
        'source',
        'discovery_source_answers',
        'Successful queries to a discovery source.',
        (snapshot) => snapshot?.sources.map(({ counts, name }) => [name, counts.answers]),
      ),
      counterBy(
        'source',
        'discovery_source_errors',
        'Failed queries to a discovery source.',
        (snapshot) => snapshot?.sources.map(({ counts, name }) => [name, counts.errors]),
      ),
    ],
  },
]
