/**
 * The function that nodes use to transfer the messages of a queue, and to tell each other which
 * queues are unreachable.
 */

import { forNodes } from '../../../core/rpc/index.ts'
import type { MergeClaims } from '../remote/merging/claims.ts'
import type { MovingQuestion } from '../remote/merging/merge-sources.ts'
import { EXCHANGE_FUNCTION, REPORTS_CLONES_TAG } from '../remote/merging/node-questions.ts'
import type { MoveRequest } from '../remote/merging/queue-transfer.ts'
import type { SetAsideRequest } from '../remote/merging/set-aside-jobs.ts'
import type { Operation } from '../service/operation.ts'
import { operation } from '../service/operation.ts'
import type { FabricAccess } from '../serving/fabric-access.ts'

export function mergeFunction(
  access: FabricAccess,
  claims: MergeClaims | undefined,
  { hasDisk }: { readonly hasDisk: boolean },
): Operation {
  return operation(
    EXCHANGE_FUNCTION,
    ({ payloads, request: text }) => {
      const request = JSON.parse(text) as
        | MoveRequest
        | SetAsideRequest
        | MovingQuestion
        | { readonly kind: 'absent' }
        | { readonly kind: 'ownerless_clones' }
        | { readonly kind: 'storage_history'; readonly claims?: readonly string[] }
      if (request.kind === 'storage_history')
        return claims?.historyFor(request.claims) ?? 'no_queue'
      if (request.kind === 'absent')
        return { ...access.joined?.absent.report(), storage_id: claims?.storageId }
      const merging = access.joined?.merging
      if (request.kind === 'ownerless_clones') return merging?.ownerlessClones()
      if (request.kind === 'is_moving') return merging?.isMoving(request) ?? 'busy'
      if (request.kind === 'set_aside_jobs')
        return merging?.aside.jobsAmong(request.name, request.source, request.ids) ?? 'busy'
      if (request.kind === 'set_aside') {
        merging?.asideJobs.note(request.name, request.source, request.node)
        return 'done'
      }
      if (request.kind === 'replaced_copy') {
        merging?.asideJobs.noteReplaced(request.name, request.source, request.node)
        return 'done'
      }
      return merging?.receiver.serve(request, payloads) ?? 'no_queue'
    },
    {
      raw: true,
      ...(hasDisk && claims !== undefined ? { tags: [REPORTS_CLONES_TAG] } : {}),
      authorize: forNodes((id) => access.joined?.fabric.links.isConnected(id) === true),
    },
  )
}
