/**
 * The tools of `mpreg debug`. Each tool is loaded on demand. The names match those in the
 * operator's guide, written with dashes.
 */
import type { DebugTool } from './tool.ts'

export interface ToolEntry {
  readonly name: string
  readonly aliases?: readonly string[]
  readonly summary: string
  /** The options for an example invocation. */
  readonly example: string
  load(): Promise<DebugTool>
}

export const debugTools: readonly ToolEntry[] = [
  {
    name: 'pytest-evidence-harness',
    aliases: ['vitest-evidence-harness'],
    summary: 'Repeat tests, and keep a log of each run and the verdict of each test.',
    example: '--test test/orders.test.ts --repeat 5',
    load: async () => (await import('./suite/evidence-harness.ts')).evidenceHarness,
  },
  {
    name: 'pytest-stall-watchdog',
    aliases: ['vitest-stall-watchdog'],
    summary: 'Run tests, and report the blocking function if they stall.',
    example: '--manifest all-tests.json',
    load: async () => (await import('./suite/stall-watchdog.ts')).stallWatchdog,
  },
  {
    name: 'pytest-collection-order-audit',
    aliases: ['vitest-collection-order-audit'],
    summary: 'Find tests that depend on the order of their files.',
    example: '--file test/a.test.ts --file test/b.test.ts --execute 3',
    load: async () => (await import('./suite/order-audit.ts')).orderAudit,
  },
  {
    name: 'validate-pytest-manifest',
    aliases: ['validate-vitest-manifest'],
    summary: 'Check that the tests that a manifest names exist.',
    example: '--manifest all-tests.json',
    load: async () => (await import('./suite/manifest-check.ts')).manifestCheck,
  },
  {
    name: 'pytest-log-digest',
    aliases: ['vitest-log-digest'],
    summary: 'Show the failures of a test run, from its log.',
    example: '--log run.log',
    load: async () => (await import('./suite/log-digest.ts')).logDigest,
  },
  {
    name: 'evidence-matrix',
    summary: 'Count how often each test passed and failed, over reports of the evidence harness.',
    example: '--report evidence_report.json',
    load: async () => (await import('./suite/evidence-matrix.ts')).evidenceMatrix,
  },
  {
    name: 'analyze-auto-discovery-diag-log',
    summary:
      'Show from a log why dials failed, how long they took, and which nodes have discovered the least.',
    example: '--log node.log',
    load: async () => (await import('./logs/dial-outcomes.ts')).dialOutcomes,
  },
  {
    name: 'analyze-peer-dial-diag',
    summary: 'Show from a log whether nodes dial as many peers as they should.',
    example: '--log node.log',
    load: async () => (await import('./logs/dial-pressure.ts')).dialPressure,
  },
  {
    name: 'peer-dial-saturation-report',
    summary:
      'Find nodes in a log that make no dial attempts while peers are waiting to be dialled.',
    example: '--log node.log',
    load: async () => (await import('./logs/dial-saturation.ts')).dialSaturation,
  },
  {
    name: 'advanced-topology-load-balance-probe',
    summary: 'Repeat a test of a hierarchy of clusters, and collect the figures that it prints.',
    example: '--repeats 3',
    load: async () => (await import('./suite/balance-probe.ts')).balanceProbe,
  },
  {
    name: 'auto-discovery-multi-hub-debug',
    summary:
      'Start nodes around three hubs, and measure how long they take to discover each other.',
    example: '--nodes 12 --output-json hubs.json',
    load: async () => (await import('./fabric/multi-hub.ts')).multiHub,
  },
  {
    name: 'auto-discovery-topology-probe',
    summary:
      'Start a star, chain, ring or hub topology, and check that all nodes discover each other in time.',
    example: '--nodes 10 --topology RING --duration-seconds 5',
    load: async () => (await import('./fabric/topology-probe.ts')).topologyProbe,
  },
  {
    name: 'auto-discovery-topology-summary',
    summary: 'Summarise a report of the topology probe.',
    example: '--report ring.json',
    load: async () => (await import('./fabric/discovery-summaries.ts')).topologySummary,
  },
  {
    name: 'auto-discovery-trace-summary',
    summary: 'Summarise a report of the three-hub probe.',
    example: '--report hubs.json',
    load: async () => (await import('./fabric/discovery-summaries.ts')).traceSummary,
  },
  {
    name: 'fabric-churn-trace',
    summary: 'Check that nodes that leave vanish from every view, and that their goodbyes arrive.',
    example: '--initial-size 5 --replacements 1',
    load: async () => (await import('./fabric/churn-trace.ts')).churnTrace,
  },
  {
    name: 'goodbye-reentry-debug',
    summary:
      'Check that a node that said goodbye is not readmitted, and that a new process can join.',
    example: '--new-instance --observe-seconds 3',
    load: async () => (await import('./fabric/goodbye-reentry.ts')).goodbyeReentry,
  },
  {
    name: 'scalability-boundary-probe',
    summary: 'Measure how long a new function takes to propagate to all nodes, by number of nodes.',
    example: '--sizes 5,8',
    load: async () => (await import('./fabric/spread-probe.ts')).spreadProbe,
  },
  {
    name: 'hierarchical-federation-probe',
    summary:
      'Check that updates propagate through a three-tier fabric, even after coordinators have failed.',
    example: '--failure-mode shutdown',
    load: async () => (await import('./fabric/hierarchy-probe.ts')).hierarchyProbe,
  },
  {
    name: 'hierarchical-federation-sweep',
    summary: 'Repeat the three-tier probe with different convergence times.',
    example: '--convergence-seconds 1 --runs-per-convergence 2',
    load: async () => (await import('./fabric/hierarchy-probe.ts')).hierarchySweep,
  },
  {
    name: 'discovery-load-harness',
    summary: 'Measure how fast discovery queries are answered under load.',
    example: '--duration 5',
    load: async () => (await import('./fabric/discovery-load.ts')).discoveryLoad,
  },
  {
    name: 'discovery-chaos-harness',
    summary: 'Check that discovery queries are answered while nodes restart.',
    example: '--duration 10 --restart-resolver',
    load: async () => (await import('./fabric/discovery-chaos.ts')).discoveryChaos,
  },
  {
    name: 'live-raft-cluster-size-probe',
    summary:
      'Start a Raft group of a given size, and check that it elects one leader and replicates commands to all members.',
    example: '--cluster-size 5',
    load: async () => (await import('./raft/size-probe.ts')).raftSizeProbe,
  },
  {
    name: 'live-raft-high-load-probe',
    summary: 'Start Raft groups, and check that they accept commands from many clients at once.',
    example: '--cluster-sizes 3,5',
    load: async () => (await import('./raft/load-probe.ts')).raftLoadProbe,
  },
  {
    name: 'fabric-lab',
    summary: 'Measure memory, gossip, ports, leaks or replication on a fabric of any size.',
    example: '--scenario leaks --nodes 3',
    load: async () => (await import('./fabric/fabric-lab.ts')).fabricLab,
  },
]
