/**
 * The presence system, which tracks who is subscribed to a topic. The protocol is in
 * pubsub/presence.
 */

import { counter, gauge, metricTable } from '../../core/telemetry/index.ts'
import type { SystemDefinition } from '../contract/index.ts'
import type { NodePresence } from './node-presence.ts'

type PresenceSnapshot = ReturnType<NodePresence['snapshot']>

const presence = (snapshot: PresenceSnapshot) => snapshot

export const presenceSystem: SystemDefinition<NodePresence, PresenceSnapshot> = {
  name: 'presence',
  metrics: [
    {
      title: 'Presence',
      metrics: [
        ...metricTable(gauge, presence, {
          presence_members: ['Members that subscribe at this node.', 'members'],
          presence_watches: ['Watches of clients at this node.', 'watches'],
          presence_watched_topics: ['Topics that are watched at this node.', 'watched_topics'],
          presence_watched_members: [
            'Members of the watched topics, on all nodes.',
            'watched_members',
          ],
        }),
        ...metricTable(counter, presence, {
          presence_refused: ['Joins and watches that this node refused.', 'refused'],
          presence_omitted: ['Members left out of a list because of a limit.', 'omitted'],
          presence_gaps: ['Changes of other nodes that were lost, and repaired.', 'gaps'],
        }),
      ],
    },
  ],
  async load() {
    const { NodePresence } = await import('./node-presence.ts')
    return (host) => {
      const api = new NodePresence(host)
      return {
        api,
        join: (fabric) => api.join(fabric),
        stop: () => api.stop(),
        snapshot: () => api.snapshot(),
      }
    }
  },
}
