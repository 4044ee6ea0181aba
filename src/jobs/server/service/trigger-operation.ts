/** The operation with which workers keep the triggers of their workflows. */
import {
  EVENTS_QUEUE,
  NO_TRIGGERS,
  readTriggers,
  TRIGGERS_CHARACTERS_MAX,
} from '../../wire/index.ts'
import type { TriggerLeases } from '../events/trigger-leases.ts'
import { isMessageId } from '../front/config.ts'
import { JobArgumentError } from '../front/jobs/job-errors.ts'
import type { QueueAccess } from '../registry/queue-access.ts'
import { type Operation, operationAtQueue } from './operation.ts'

export function triggerOperation(
  access: QueueAccess,
  leases: Pick<TriggerLeases, 'bridgeOutage' | 'end' | 'renew'>,
  declareQueue: () => Promise<unknown>,
): Operation {
  return operationAtQueue(
    access,
    'queue_triggers',
    async ({ config, name, shared }, input, { caller }) => {
      const { is_leaving: isLeaving, triggers, worker } = input
      if (!isMessageId(worker)) throw new JobArgumentError(name, 'worker', 'a ULID')
      if (triggers.length > TRIGGERS_CHARACTERS_MAX || readTriggers(triggers) === undefined)
        throw new JobArgumentError(name, 'triggers', 'the JSON text of valid triggers')
      if (triggers === NO_TRIGGERS && !config.triggers) return { is_needed: false }
      const lease = { worker, triggers, isOwn: shared === undefined && caller.connectionId === '' }
      if (!isLeaving && !access.isInCluster(EVENTS_QUEUE)) await declareQueue()
      if (input.is_renewal && config.triggers && config.triggers !== triggers)
        await leases.bridgeOutage(name, lease, config.triggers)
      await (isLeaving ? leases.end(name, lease) : leases.renew(name, lease))
      return access.onceKnown({ is_needed: true })
    },
  )
}
