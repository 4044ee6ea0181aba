/** The functions that route topics to queues, so that publications on them are enqueued. */

import { andThen } from '../front/and-then.ts'
import { checkShare, checkShareIsUsed } from '../registry/route-sharing.ts'
import type { Operation } from '../service/operation.ts'
import { operation } from '../service/operation.ts'
import type { FabricAccess, QueueFunctionsDeps } from '../serving/fabric-access.ts'

export function topicFunctions(
  access: FabricAccess,
  { host, queues }: Pick<QueueFunctionsDeps, 'host' | 'queues'>,
): Operation[] {
  const { rights } = host.visibility
  return [
    operation('queue_route_topic', (input, call) => {
      const { delivery_guarantee, local_only, queue_name, topic_pattern, ...share } = input
      rights?.demandRoute(call.caller, topic_pattern)
      checkShare(share)
      checkShareIsUsed(share)
      const kwargs = () => ({ topic_pattern, delivery_guarantee, ...share })
      return access.at(queue_name, local_only, call, kwargs, () =>
        andThen(
          queues.route(queue_name, {
            pattern: topic_pattern,
            guarantee: delivery_guarantee,
            share,
          }),
          (routed) => access.onceKnown({ routed }),
        ),
      )
    }),
    operation('queue_unroute_topic', ({ local_only, queue_name, topic_pattern }, call) =>
      access.at(
        queue_name,
        local_only,
        call,
        () => ({ topic_pattern }),
        () =>
          andThen(queues.unroute(queue_name, topic_pattern), (unrouted) =>
            access.onceKnown({ unrouted }),
          ),
      ),
    ),
  ]
}
