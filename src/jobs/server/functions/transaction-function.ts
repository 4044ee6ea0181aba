/**
 * The node's part in sending a message inside an application's PostgreSQL transaction. See
 * transactional-send.ts in the client.
 */

import type { SystemFunction } from '../../../cluster/contract/index.ts'
import { originOf } from '../../../core/rpc/index.ts'
import { checkMessageId } from '../front/config.ts'
import type { MessageMeters } from '../front/counts/message-meters.ts'
import { rawOf } from '../front/raw-payload.ts'
import type { IgnoredPriorities } from '../jobs/ignored-priority.ts'
import type { QueueAccess } from '../serving/queue-access.ts'
import { operation, parsed } from './queue-operation.ts'

export function transactionFunction(
  access: QueueAccess,
  meters: MessageMeters | undefined,
  priorities: IgnoredPriorities,
): SystemFunction {
  return operation(
    'queue_prepare_send',
    (input, call) => {
      const { local_only: isLocal, message_id: id, payload, queue_name: queueName, topic } = input
      access.checkSender(call)
      const options = parsed(input.options) ?? {}
      const kwargs = () => ({ payload, topic, options, message_id: id })
      return access.at(queueName, isLocal, call, kwargs, async (queue) => {
        const { shared } = queue
        if (shared === undefined) return { queue_id: null, row: null, error_message: null }
        priorities.check(queue, options)
        const text = rawOf(payload)
        const checkedId = id === null ? undefined : checkMessageId(queueName, id)
        const ofKey = await shared.waitingOfKey(options)
        const line = await shared.slotLine(options, checkedId)
        const prepared = shared.prepare(topic ?? queueName, text, options, checkedId, ofKey, line)
        // The node does not learn whether the transaction commits.
        meters?.sent(queueName, originOf(call), 'row' in prepared ? null : prepared.problem)
        if ('row' in prepared) meters?.runs.started(queueName, id, originOf(call))
        return 'row' in prepared
          ? { queue_id: shared.id, row: prepared.row, error_message: null }
          : {
              queue_id: shared.id,
              row: null,
              error_message: prepared.problem,
              error_code: prepared.code,
            }
      })
    },
    { raw: true },
  )
}
