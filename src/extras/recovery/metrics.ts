/** Metrics for the recovery steps taken for other clusters, and for their outcomes. */
import { counterBy, gaugeBy, type MetricSection } from '../../core/telemetry/index.ts'
import { CONDITIONS } from './conditions.ts'
import type { RunningRecovery } from './running-recovery.ts'

export type RecoverySnapshot = ReturnType<RunningRecovery['snapshot']>

export const recoveryMetrics: readonly MetricSection<RecoverySnapshot | undefined>[] = [
  {
    title: 'Recovery',
    metrics: [
      gaugeBy(
        'condition',
        'recovery_clusters',
        'Other clusters in trouble, by what is wrong.',
        (snapshot) =>
          snapshot &&
          CONDITIONS.filter((condition) => condition !== 'healthy').map((condition) => [
            condition,
            snapshot.conditions.filter((one) => one === condition).length,
          ]),
      ),
      counterBy(
        'step',
        'recovery_steps',
        'Steps taken for clusters in trouble.',
        (snapshot) => snapshot?.steps,
      ),
      counterBy(
        'outcome',
        'recoveries',
        'Clusters that were in trouble, and recovered or left.',
        (snapshot) => snapshot?.ended,
      ),
    ],
  },
]
