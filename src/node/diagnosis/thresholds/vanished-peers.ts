/**
 * Reports each node that has been down for too long without a goodbye message. A node that left
 * gracefully or came back quickly is not reported, so a rolling restart raises no alerts even if
 * the nodes are killed.
 */

import type { Membership } from '../../../cluster/fabric/index.ts'
import type { Cancel, Env } from '../../../core/base/index.ts'
import type { ThresholdWatch } from '../../../observe/diagnosis/index.ts'

/** How long a node must be down before the alert is raised. */
const GONE_MS = 10_000
const LOOK_MS = 2_000

export interface VanishedPeersDeps {
  readonly env: Pick<Env, 'clock' | 'timers'>
  readonly membership: Pick<Membership, 'observe' | 'stateOf'>
  readonly thresholds: Pick<ThresholdWatch, 'set'>
  /** Returns false for a node that never joined, such as one that refuses its links. */
  hasJoined(nodeId: string): boolean
  clusterOf(nodeId: string): string
  /** Returns the node's display name. */
  nameOf(nodeId: string): string
}

interface VanishedPeer {
  readonly sinceMs: number
  readonly cluster: string
  readonly name: string
  isReported: boolean
}

export function watchVanishedPeers({
  clusterOf,
  env,
  hasJoined,
  membership,
  nameOf,
  thresholds,
}: VanishedPeersDeps): Cancel {
  const gone = new Map<string, VanishedPeer>()

  function end(id: string): void {
    gone.delete(id)
    thresholds.set(id, undefined)
  }

  const stopObserving = membership.observe(({ event: { node_id: id }, previous, state }) => {
    if (state !== 'failed') end(id)
    if (state !== 'failed' || previous === undefined || gone.has(id) || !hasJoined(id)) return
    gone.set(id, {
      sinceMs: env.clock.monotonic(),
      // Look these up now, because they may no longer be known when the alert is raised.
      cluster: clusterOf(id),
      name: nameOf(id),
      isReported: false,
    })
  })
  const stopLooking = env.timers.every(LOOK_MS, () => {
    for (const [id, peer] of gone) {
      // Membership emits no event for a node that it has forgotten, so the state is checked here.
      if (membership.stateOf(id) !== 'failed') end(id)
      else if (!peer.isReported && env.clock.monotonic() - peer.sinceMs >= GONE_MS) {
        const message = `Node ${peer.name} of cluster ${peer.cluster} vanished without a goodbye`
        peer.isReported = true
        thresholds.set(id, {
          alert_id: `${peer.cluster}_peer_vanished_${id}`,
          severity: 'error',
          metric: 'peer_vanished',
          cluster_id: peer.cluster,
          node_id: id,
          current_value: 1,
          threshold_value: 1,
          message,
          since: env.clock.wall(),
        })
      }
    }
  })
  return () => {
    stopObserving()
    stopLooking()
  }
}
