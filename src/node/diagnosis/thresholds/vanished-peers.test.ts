import { describe, expect, it } from 'vitest'
import type { MemberState, MembershipChange } from '../../../cluster/fabric/index.ts'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { Alerts } from '../../../observe/diagnosis/alerts/alerts.ts'
import { ThresholdWatch } from '../../../observe/diagnosis/alerts/threshold-watch.ts'
import { watchVanishedPeers } from './vanished-peers.ts'

const PEER = 'ws://b:1'

function scene() {
  const env = createVirtualEnv({ seed: 1 })
  const alerts = new Alerts(env)
  const thresholds = new ThresholdWatch(env)
  thresholds.observe((key, now) => alerts.show(key, now))
  let report: (change: MembershipChange) => void = () => {}
  let state: MemberState = 'alive'
  const membership = {
    stateOf: () => state,
    observe(observer: typeof report) {
      report = observer
      return () => true
    },
  }
  watchVanishedPeers({
    env,
    membership,
    thresholds,
    hasJoined: () => true,
    clusterOf: () => 'oak',
    nameOf: () => 'depot',
  })
  const becomes = (next: MemberState) => {
    const previous = state
    state = next
    report({ event: { node_id: PEER }, previous, state } as MembershipChange)
  }
  return { env, alerts, becomes }
}

describe('a peer', () => {
  it('that vanishes raises an alert, which is resolved as soon as the peer is back', async () => {
    const { alerts, becomes, env } = scene()
    becomes('failed')
    await env.advance(15_000)
    expect(alerts.active()).toMatchObject([
      {
        alert_id: `oak_peer_vanished_${PEER}`,
        metric_name: 'peer_vanished',
        cluster_id: 'oak',
        node_id: PEER,
        severity: 'error',
        message: 'Node depot of cluster oak vanished without a goodbye',
      },
    ])
    becomes('alive')
    expect(alerts.active()).toEqual([])
    expect(alerts.history()).toMatchObject([{ node_id: PEER, state: 'resolved' }])
  })

  it('that says goodbye or restarts immediately raises no alert', async () => {
    const { alerts, becomes, env } = scene()
    becomes('left')
    await env.advance(60_000)
    becomes('alive')
    becomes('failed')
    await env.advance(5_000)
    becomes('alive')
    await env.advance(60_000)
    expect(alerts.history()).toEqual([])
  })
})
