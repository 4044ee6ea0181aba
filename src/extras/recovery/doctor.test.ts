import { describe, expect, it } from 'vitest'
import { type Examination, faults } from '../../core/telemetry/index.ts'
import { type RecoveryFacts, recoveryDoctor, type SlowCluster } from './doctor.ts'

const beta: SlowCluster = { cluster_id: 'beta', round_trip_ms: 412, limit_ms: 300, since: 5 }

interface Case {
  readonly slow: readonly SlowCluster[]
  /** The event loop delay of the node itself. By default it is negligible. */
  readonly lateMs?: number
  readonly finds: readonly string[]
}

const CASES: Readonly<Record<string, Case>> = {
  'clusters that answer in time': { slow: [], finds: [] },
  'a cluster that answers slowly': { slow: [beta], finds: ['warning cluster_slow a beta'] },
  'a node that reads answers late': {
    slow: [beta, { ...beta, round_trip_ms: null }],
    lateMs: 310,
    finds: [],
  },
  'a slow cluster of a node that is a little late': {
    slow: [beta],
    lateMs: 100,
    finds: ['warning cluster_slow a beta'],
  },
}

describe('the doctor on other clusters', () => {
  it.each(Object.entries(CASES))('examines %s', (_what, { finds, lateMs = 1, slow }) => {
    const nodes = [
      {
        node_id: 'a',
        cluster_id: 'alpha',
        slow_clusters: slow,
        process: { loop_delay_p99_ms: lateMs },
      },
    ]
    const found = recoveryDoctor.examine({ nodes } as unknown as Examination<RecoveryFacts>)
    expect(
      found.map(({ code, node, severity, subject }) => `${severity} ${code} ${node} ${subject}`),
    ).toEqual(finds)
  })

  it('names the network path between the two clusters as the cause of link problems', () => {
    const nodes = [
      {
        node_id: 'a',
        cluster_id: 'alpha',
        slow_clusters: [beta],
        process: { loop_delay_p99_ms: 1 },
      },
    ]
    const found = recoveryDoctor.examine({ nodes } as unknown as Examination<RecoveryFacts>)
    expect(found).toMatchObject([{ causes: [faults.pathBroken('alpha', 'beta')] }])
  })
})
