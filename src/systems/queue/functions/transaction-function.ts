/**
 * The node's part in sending a message inside an application's PostgreSQL transaction. See
 * transactional-send.ts in the client.
 */

import { type Call, originOf } from '../../../rpc/index.ts'
import { encodeJson, type QueueSendOptions, RawJson } from '../../../wire/index.ts'
import type { SystemFunction } from '../../contract/index.ts'
import { checkMessageId } from '../core/config.ts'
import type { MessageMeters } from '../observability/message-meters.ts'
import {
  declare,
  type Given,
  localOnly,
  messageId,
  messageOptions,
  messageTopic,
  name,
  parsed,
} from './function-parts.ts'
import type { QueueAccess } from './queue-access.ts'

export function transactionFunction(
  access: QueueAccess,
  meters: MessageMeters | undefined,
): SystemFunction {
  return declare(
    'queue_prepare_send',
    'Checks a message for a queue in PostgreSQL, and stores nothing. The caller passes queue_id and row to mpreg.send_prepared() within its own transaction.',
    'dict',
    {
      queue_name: name,
      payload: { type: 'Any', doc: 'the message' },
      topic: messageTopic,
      options: messageOptions,
      message_id: messageId,
      local_only: localOnly,
    },
    (
      call: Call,
      queueName: string,
      payload: unknown,
      topic: string | null,
      given: Given<QueueSendOptions>,
      id: string | null,
      isLocal: boolean,
    ) => {
      access.checkSender(call)
      const options = parsed(given) ?? {}
      const kwargs = () => ({ payload, topic, options, message_id: id })
      return access.at(queueName, isLocal, call, kwargs, async ({ shared }) => {
        if (shared === undefined) return { queue_id: null, row: null, error_message: null }
        const text = payload instanceof RawJson ? payload : new RawJson(encodeJson(payload))
        const checkedId = id === null ? undefined : checkMessageId(queueName, id)
        const ofKey = await shared.waitingOfKey(options)
        const prepared = shared.prepare(topic ?? queueName, text, options, checkedId, ofKey)
        // The node does not learn whether the transaction commits.
        meters?.sent(queueName, originOf(call), 'row' in prepared ? null : prepared.problem)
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
