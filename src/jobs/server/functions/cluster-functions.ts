/** Functions for messages that go to several clusters. */

import type { ClusterSendInit } from '../remote/cross-cluster/cluster-send-options.ts'
import type { FabricQueues } from '../remote/fabric-queues.ts'
import type { Operation } from '../service/operation.ts'
import { operation, parsed } from '../service/operation.ts'
import type { FabricAccess } from '../serving/fabric-access.ts'

/** The part of a call's timeout that is reserved for the result to reach the caller. */
const ANSWER_MS = 1_000

export function clusterFunctions(access: FabricAccess, anywhere: FabricQueues): Operation[] {
  return [
    operation(
      'queue_send_clusters',
      async (input, call) => {
        const { quorum, timeout_seconds: timeout, topic } = input
        access.checkSender(call)
        const leftSeconds = Math.max(0.001, (call.remainingMs() - ANSWER_MS) / 1000)
        const init: { -readonly [K in keyof ClusterSendInit]: ClusterSendInit[K] | null } = {
          clusters: parsed(input.clusters),
          quorum,
          weights: parsed(input.weights),
          after: parsed(input.after),
          clustersRequired: input.clusters_required,
          topic,
          guarantee: input.delivery_guarantee,
          options: parsed<object>(input.options),
          messageId: input.message_id,
          timeoutSeconds:
            typeof timeout === 'number' ? Math.min(timeout, leftSeconds) : leftSeconds,
        }
        const given = Object.fromEntries(
          Object.entries(init).filter(([, value]) => value !== null),
        ) as ClusterSendInit
        return {
          ...(await anywhere.sendToClusters(input.queue_name, input.payload, given)),
          node_id: access.here().node_id,
        }
      },
      { raw: true },
    ),
    operation(
      'queue_trust_cluster',
      ({ cluster }) => ({
        trusted: anywhere.way.clusters.trust(cluster),
        node_id: access.here().node_id,
      }),
      // Only callers from this cluster are allowed, so that a distrusted cluster cannot restore its
      // own trust.
      { authorize: ({ caller }) => caller.viewerCluster === access.here().cluster_id },
    ),
  ]
}
