import { expect, it } from 'vitest'
import type { FabricHost, SystemHost } from '../../cluster/contract/index.ts'
import { createVirtualEnv } from '../../core/base/index.ts'
import { RunningRecovery } from './running-recovery.ts'

/** Cluster beta cannot be dialled. */
const fabric = {
  nodeId: 'ws://alpha:1',
  peers: { events: { observe: () => () => {} }, links: () => [] },
  membership: { stateOf: () => undefined },
  observeMembers: () => () => {},
  dialing: {
    explain: () => [
      {
        candidate: 'ws://beta:1',
        cluster_id: 'beta',
        reason: 'backing_off',
        consecutive_failures: 3,
        detail: 'nobody listens',
        next_attempt_at: null,
      },
    ],
  },
  planFor: () => ({ next_peer_url: null, planned_path: [], reason: 'no_route' }),
} as unknown as FabricHost

it('a stopping node still explains what is wrong with another cluster', () => {
  const env = createVirtualEnv({ seed: 1 })
  const settings = { clusterId: 'alpha', recoverySlowRoundTripMs: 300 }
  const recovery = new RunningRecovery({ env, settings } as unknown as SystemHost)
  const explain = recovery.join?.(fabric).explanations?.recovery
  expect(explain?.('beta')).toMatchObject({ verdict: 'unreachable' })
  recovery.drain?.()
  expect(explain?.('beta')).toMatchObject({ verdict: 'unreachable' })
})
