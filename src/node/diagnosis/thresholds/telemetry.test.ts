import { describe, expect, it } from 'vitest'
import type { FederationVerdict } from '../../../cluster/fabric/index.ts'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { resolveSettings } from '../../../core/settings/index.ts'
import { WorkTable } from '../../../core/telemetry/index.ts'
import type { RunningFabric } from '../../host/index.ts'
import { NodeTelemetry } from './telemetry.ts'

// The meters are loaded on demand, so their module's index exports only their type.
const { Meters } = await import('../../../observe/recording/meters.ts')

interface LinkedPeer {
  readonly cluster: string
  readonly verdict: FederationVerdict
}

const PEERS: Readonly<Record<string, LinkedPeer>> = {
  'ws://sibling:1': { cluster: 'oak', verdict: 'authorized' },
  'ws://bridged:1': { cluster: 'elm', verdict: 'authorized' },
  'ws://stranger:1': { cluster: 'ash', verdict: 'authorized_with_warning' },
}

describe('links to peers of other clusters', () => {
  it('are checked against the policy by cluster and node', () => {
    const asked: string[] = []
    const { telemetry } = telemetryBesidePeers((cluster, id) => asked.push(`${cluster} ${id}`))
    telemetry.start()
    telemetry.stop()
    expect(asked).toEqual(['elm ws://bridged:1', 'ash ws://stranger:1'])
  })
})

describe('decisions of the federation policy', () => {
  it('are counted by verdict, unless that is switched off', () => {
    const { meters, telemetry } = telemetryBesidePeers()
    telemetry.start()
    meters.peerRefused('rejected_not_allowed')
    meters.peerRefused(undefined)
    telemetry.stop()
    expect(meters.federationDecisions).toEqual({
      authorized: 1,
      authorized_with_warning: 1,
      rejected_not_allowed: 1,
    })
    expect(
      telemetryBesidePeers(() => {}, { emitFederationMetrics: false }).meters.federationDecisions,
    ).toBeUndefined()
  })
})

describe('the latency of a node', () => {
  it('excludes consumers that are waiting for a message, locally and on other nodes', () => {
    const { meters, telemetry } = telemetryBesidePeers()
    telemetry.start()
    const answered = (fun: string, ms: number, error?: Error) => {
      const request = { u: fun, cmds: [{ fun }] } as unknown as Parameters<typeof meters.ended>[0]
      meters.ended(request, ms, 0, error)
      const there = {
        requestId: fun,
        hop: 'ws://sibling:1',
        target: 'ws://sibling:1',
        cluster: 'oak',
        hopCount: 1,
      }
      meters.callEnded({ ...there, fun, durationMs: ms, error })
    }
    answered('price', 4)
    answered('queue_receive', 20_000)
    const { federation, rpc } = telemetry.monitor.metrics()
    expect([rpc, federation]).toMatchObject([
      { average_latency_ms: 4, total_operations: 2 },
      { average_latency_ms: 4, total_operations: 2 },
    ])
    telemetry.stop()
  })
})

describe("the timeline of a consumer's poll", () => {
  it('is kept only if it has failed', () => {
    const { meters } = telemetryBesidePeers()
    const ended = (u: string, fun: string, error?: Error) => {
      const request = { u, cmds: [{ fun }] } as unknown as Parameters<typeof meters.ended>[0]
      meters.ended(request, 20_000, 0, error)
    }
    ended('poll', 'queue_receive')
    ended('failed poll', 'queue_receive', new Error('no such queue'))
    ended('call', 'price')
    expect(meters.events.counts.metrics().total_cross_system_correlations).toBe(3)
    const kept = ['poll', 'failed poll', 'call'].filter((id) => meters.events.isKept(id))
    expect(kept).toEqual(['failed poll', 'call'])
  })
})

function telemetryBesidePeers(
  onAsked: (cluster: string, id: string) => void = () => {},
  federationConfig = {},
) {
  const env = createVirtualEnv({ seed: 1 })
  const { settings } = resolveSettings({ clusterId: 'oak', federationConfig })
  const none = () => 0
  const work = new WorkTable(env, () => 'here')
  const meters = new Meters({
    release: undefined,
    openCalls: () => [],
    measuredCalls: () => [],
    env,
    settings,
    work,
    waitingFunctions: new Set(['queue_receive']),
    connections: none,
    subscribers: none,
  })
  const telemetry = new NodeTelemetry({
    running: {
      nodeId: 'ws://here:1',
      host: {
        env,
        settings,
        work,
        systems: { meters: new Map(), onTurnedOn: () => () => {} },
        executor: { snapshot: () => ({ requests_in_flight: 0 }) },
        refusals: { of: () => [], record() {} },
      },
      fabric: {
        peers: {
          events: { observe: () => () => {} },
          sender: {
            connected: () => Object.keys(PEERS),
            clusterOf: (id: string) => PEERS[id]?.cluster,
          },
          federationAllows(cluster: string, id: string) {
            onAsked(cluster, id)
            return { verdict: PEERS[id]?.verdict }
          },
        },
        routingOnDemand: { whenCreated() {} },
        membership: { observe: () => () => {} },
      },
    } as unknown as RunningFabric,
    meters,
    probe: { start() {}, stop() {}, read: () => null as never },
    print: () => true,
  })
  return { meters, telemetry }
}
