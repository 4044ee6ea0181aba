/** Functions that route topics to queues: publications on them are enqueued. */
import type { Call } from '../../../rpc/index.ts'
import type { QueueMessageGuarantee, RouteStrategy } from '../../../wire/index.ts'
import type { SystemFunction } from '../../contract/index.ts'
import { andThen } from '../core/and-then.ts'
import { ROUTE_STRATEGIES } from '../local/route-sharing.ts'
import { declare, localOnly, name, optional } from './function-parts.ts'
import type { QueueAccess, QueueFunctionsDeps } from './queue-access.ts'

export function topicFunctions(
  access: QueueAccess,
  { host, queues: { changes } }: Pick<QueueFunctionsDeps, 'host' | 'queues'>,
): SystemFunction[] {
  const { rights } = host.visibility
  return [
    declare(
      'queue_route_topic',
      'From now on, publications on matching topics are enqueued.',
      'dict',
      {
        topic_pattern: 'str',
        queue_name: name,
        delivery_guarantee: optional('str', 'of the messages', 'at_least_once'),
        local_only: localOnly,
        strategy: optional(
          'str',
          `how queues of the node share the pattern: ${ROUTE_STRATEGIES.join(', ')}`,
          'fanout_all',
        ),
        priority: optional('int', 'for priority_weighted; the highest goes first', 0),
        weight: optional('float', 'its share among the others', 1),
      },
      (
        call: Call,
        pattern: string,
        queueName: string,
        guarantee: QueueMessageGuarantee,
        isLocal: boolean,
        strategy: RouteStrategy,
        priority: number,
        weight: number,
      ) => {
        rights?.demandRoute(call.caller, pattern)
        const share = { strategy, priority, weight }
        const kwargs = () => ({
          topic_pattern: pattern,
          delivery_guarantee: guarantee,
          // Nodes of older releases do not know the others.
          ...(strategy !== 'fanout_all' && share),
        })
        return access.at(queueName, isLocal, call, kwargs, () =>
          andThen(changes.shareTopic(pattern, queueName, share, guarantee), (routed) =>
            access.onceKnown({ routed }),
          ),
        )
      },
    ),
    declare(
      'queue_unroute_topic',
      'Ends a topic route of a queue.',
      'dict',
      { topic_pattern: 'str', queue_name: name, local_only: localOnly },
      (call: Call, pattern: string, queueName: string, isLocal: boolean) =>
        access.at(
          queueName,
          isLocal,
          call,
          () => ({ topic_pattern: pattern }),
          () =>
            andThen(changes.unrouteTopic(pattern, queueName), (unrouted) =>
              access.onceKnown({ unrouted }),
            ),
        ),
    ),
  ]
}
