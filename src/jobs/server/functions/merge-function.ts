/**
 * The function that nodes use to transfer the messages of a queue, and to tell each other which
 * queues are unreachable.
 */

import type { SystemFunction } from '../../../cluster/contract/index.ts'
import { forNodes } from '../../../core/rpc/index.ts'
import type { MergeClaims } from '../remote/merging/claims.ts'
import { EXCHANGE_FUNCTION } from '../remote/merging/node-questions.ts'
import type { MoveRequest } from '../remote/merging/queue-transfer.ts'
import type { QueueAccess } from '../serving/queue-access.ts'
import { operation } from './queue-operation.ts'

export function mergeFunction(
  access: QueueAccess,
  claims: MergeClaims | undefined,
): SystemFunction {
  return operation(
    EXCHANGE_FUNCTION,
    ({ payloads, request: text }) => {
      const request = JSON.parse(text) as MoveRequest | { readonly kind: 'absent' }
      if (request.kind === 'absent')
        return { ...access.joined?.absent.report(), storage_id: claims?.storageId }
      return access.joined?.merging?.serve(request, payloads) ?? 'no_queue'
    },
    {
      raw: true,
      authorize: forNodes((id) => access.joined?.fabric.links.isConnected(id) === true),
    },
  )
}
