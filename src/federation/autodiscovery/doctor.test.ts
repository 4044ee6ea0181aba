import { describe, expect, it } from 'vitest'
import type { Examination } from '../../core/telemetry/index.ts'
import {
  type AutodiscoveryFacts,
  autodiscoveryDoctor,
  type DiscoveryTrouble,
  type RefusedCluster,
} from './doctor.ts'

const trouble: DiscoveryTrouble = {
  source: 'consul http://localhost:8500',
  since: 5,
  reason: 'it answered 500',
}
const refused: RefusedCluster = {
  cluster: 'beta',
  url: 'ws://b',
  source: 'etcd http://e',
  by_own_rules: false,
  reason: 'no strangers',
}

interface Case {
  readonly troubles?: readonly DiscoveryTrouble[]
  readonly refused?: readonly RefusedCluster[]
  readonly finds: readonly string[]
}

const CASES: Readonly<Record<string, Case>> = {
  'sources that answer': { finds: [] },
  'a source that does not help': {
    troubles: [trouble],
    finds: ['warning discovery_source_failing a consul http://localhost:8500'],
  },
  'a found cluster that refuses the node': {
    refused: [refused],
    finds: ['warning found_cluster_refused a beta'],
  },
  'a found cluster that the node may not link': {
    refused: [{ ...refused, by_own_rules: true }],
    finds: ['info found_cluster_refused a beta'],
  },
}

describe('the doctor on sources', () => {
  it.each(Object.entries(CASES))('examines %s', (_what, { finds, refused: clusters, troubles }) => {
    const nodes = [
      {
        node_id: 'a',
        monitoring_url: null,
        discovery_troubles: troubles,
        refused_clusters: clusters,
      },
    ]
    const found = autodiscoveryDoctor.examine({
      nodes,
    } as unknown as Examination<AutodiscoveryFacts>)
    expect(
      found.map(({ code, node, severity, subject }) => `${severity} ${code} ${node} ${subject}`),
    ).toEqual(finds)
  })
})
