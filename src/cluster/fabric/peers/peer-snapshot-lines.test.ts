import { describe, expect, it } from 'vitest'
import type { NodeEntry } from '../../../core/wire/index.ts'
import type { PeerCore } from './peer-core.ts'
import { PeerViews } from './views.ts'

const SELF = 'ws://self:1'
const PEER = 'ws://peer:1'

/**
 * Returns the views of a node that knows one peer. The peer is not linked and was last heard from
 * `ageSeconds` ago.
 */
function views(
  status: string,
  ageSeconds: number,
  { gossipIntervalSeconds = 0.5, directorySize = 4 } = {},
) {
  const lines: string[] = []
  const entry = { node_id: PEER, cluster_id: 'oak' } as NodeEntry
  const core = {
    env: { clock: { wall: () => 1_000, monotonic: () => 0 } },
    deps: {
      self: { nodeId: SELF, clusterId: 'oak', instanceId: 'own' },
      catalog: { functionsOf: () => [] },
      membership: { stateOf: () => undefined },
      diagnostics: {
        enabled: () => true,
        line: (_channel: string, text: string) => lines.push(text),
      },
    },
    options: { gossipIntervalSeconds },
    directory: { size: directorySize, nodes: () => [entry] },
    statuses: {
      get: () => ({ status, server_url: PEER, extensions: [], metrics: {} }),
      ageSeconds: () => ageSeconds,
    },
    departures: { isDeparted: () => false, list: () => [] },
    links: { isConnected: () => false },
  }
  const shown = new PeerViews(core as unknown as PeerCore)
  return { hidden: shown.hiddenPeers(), lines }
}

describe('the log line about a peer that is no longer listed', () => {
  it("gives the age of a disconnected peer's status, and the age limit", () => {
    expect(views('disconnected', 2)).toMatchObject({
      lines: [
        `[DIAG_PEER_SNAPSHOT] node=${SELF} action=exclude_disconnected peer=${PEER} age=2.000 stale_after=2.000`,
      ],
    })
    expect(views('disconnected', 1.999)).toEqual({ hidden: [], lines: [] })
  })

  it("also gives a silent peer's last status, and the expected number of peers", () => {
    expect(views('ok', 6.25)).toMatchObject({
      hidden: [{ url: PEER, reason: 'silent', age_seconds: 6.25, stale_after_seconds: 6 }],
      lines: [
        `[DIAG_PEER_SNAPSHOT] node=${SELF} action=exclude_stale_status peer=${PEER} status=ok age=6.250 stale_after=6.000 target_hint=4`,
      ],
    })
    expect(views('ok', 5.999)).toEqual({ hidden: [], lines: [] })
    expect(
      views('ok', 1_000, { directorySize: 21 }),
      'in a large fabric silence says nothing',
    ).toEqual({ hidden: [], lines: [] })
  })
})
