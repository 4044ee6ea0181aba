/** The operations with which workers use the limits of steps, and operators manage them. */

import { optionProblem } from '../../../core/base/index.ts'
import { LIMITS_QUEUE, type LimitRequest, STEP_LIMIT_RULES } from '../../wire/index.ts'
import { isMessageId } from '../front/config.ts'
import { JobArgumentError } from '../front/jobs/job-errors.ts'
import type { NodeLimits } from '../limits/node-limits.ts'
import {
  type QueueAccess,
  QueueNotFoundError,
  QueueUnreachableError,
} from '../registry/queue-access.ts'
import type { Operation } from './operation.ts'
import { operation } from './operation.ts'

export function limitOperations(access: QueueAccess, limits: NodeLimits): Operation[] {
  const cluster = access.clusterId
  return [
    operation('queue_limit', async ({ limit, local_only: isLocal, request }, call) => {
      const problem = optionProblem('limit', { name: null, ...(limit as object) }, STEP_LIMIT_RULES)
      if (problem !== undefined)
        throw new JobArgumentError(LIMITS_QUEUE, 'limit', `valid, but ${problem}`)
      if (!isRequest(request))
        throw new JobArgumentError(
          LIMITS_QUEUE,
          'request',
          'a take, reserve, renew, release or leave',
        )
      const kwargs = () => ({ limit, request })
      const ask = () =>
        access.at(LIMITS_QUEUE, isLocal, call, kwargs, () => limits.ask(limit, request), cluster)
      try {
        return await ask()
      } catch (error) {
        if (error instanceof QueueUnreachableError) limits.takeOverSoon()
        if (isLocal || !(error instanceof QueueNotFoundError)) throw error
      }
      return limits.declareQueue().then(ask)
    }),
    operation('queue_limit_list', ({ local_only: isLocal }, call) =>
      unlessUnused([], () =>
        access.at(
          LIMITS_QUEUE,
          isLocal,
          call,
          () => ({}),
          () => limits.list(),
          cluster,
        ),
      ),
    ),
    operation('queue_limit_resume', ({ local_only: isLocal, name }, call) => {
      const resume = async () => ((await limits.resume(name)) ? {} : { unchanged: true })
      return unlessUnused({ unchanged: true }, () =>
        access.at(LIMITS_QUEUE, isLocal, call, () => ({ name }), resume, cluster),
      )
    }),
  ]
}

/** Resolves with `otherwise` if no step of the cluster has used a limit yet. */
async function unlessUnused(otherwise: unknown, ask: () => unknown): Promise<unknown> {
  try {
    return await ask()
  } catch (error) {
    if (error instanceof QueueNotFoundError) return otherwise
    throw error
  }
}

function isRequest(request: LimitRequest): boolean {
  switch (request.to) {
    case 'reserve':
    case 'take': {
      const { permit, queue, run, ticket } = request
      const isQueue = typeof queue === 'string' && queue.length <= 255
      return isQueue && [permit, run, ticket].every(isMessageId)
    }
    case 'renew':
      return isMessageId(request.permit)
    case 'release':
      return isMessageId(request.permit) && Number.isFinite(request.pauseMs)
    case 'leave':
      return isMessageId(request.ticket)
    default:
      return false
  }
}
