/**
 * The function that nodes use to transfer the messages of a queue, and to tell each other which
 * queues are unreachable.
 */
import { forNodes } from '../../../rpc/index.ts'
import type { SystemFunction } from '../../contract/index.ts'
import type { Claims } from '../merging/claims.ts'
import { EXCHANGE_FUNCTION } from '../merging/node-questions.ts'
import type { MoveRequest } from '../merging/queue-transfer.ts'
import { declare } from './function-parts.ts'
import type { QueueAccess } from './queue-access.ts'

export function mergeFunction(access: QueueAccess, claims: Claims | undefined): SystemFunction {
  return declare(
    EXCHANGE_FUNCTION,
    'For other nodes: takes the messages of a queue that arose apart under the same name, and says which queues are away.',
    'Any',
    { request: 'str', payloads: { type: 'Any', kind: 'var_positional', doc: 'of the messages' } },
    (_call: unknown, text: string, ...payloads: readonly unknown[]) => {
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
