/**
 * Creates, inspects and controls queues by calling the `queue_*` functions of a node. The methods
 * are documented in management-api.ts.
 */
import { defined, snakeCased } from '../../core/base/index.ts'
import { checkName } from '../../core/client/check-options.ts'
import type { ContractChecks } from '../../core/client/contract/checks.ts'
import { copyValue, InvalidOptionError } from '../../core/wire/browser.ts'
import type {
  ListedQueueMessage,
  QueueDeclared,
  QueueKwargs,
  QueueOperationName,
  QueueOutput,
} from '../wire/browser.ts'
import { checkJobOptions } from './check-job-options.ts'
import type {
  DeclaredQueue,
  ListedMessage,
  QueueManagement,
  QueueOptions,
} from './management-api.ts'

type Call = (
  options: { readonly kwargs: Readonly<Record<string, unknown>>; readonly idempotent?: boolean },
  fun: string,
) => Promise<unknown>

/** Calls an operation with the input and output that the table of queue operations declares. */
type Ask = <Name extends QueueOperationName>(
  fun: Name,
  kwargs: QueueKwargs<Name>,
) => Promise<QueueOutput<Name>>

function asking(call: Call): Ask {
  return async (fun, kwargs) => {
    if ('queue_name' in kwargs) checkName('the name of a queue', kwargs.queue_name)
    // A cluster client may repeat a declaration on another node.
    const options = {
      kwargs: defined(kwargs),
      ...(fun === 'queue_declare' && { idempotent: true }),
    }
    return (await call(options, fun)) as never
  }
}

export async function declareQueue(
  call: Call,
  queue_name: string,
  options: QueueOptions = {},
): Promise<DeclaredQueue> {
  return declared(await asking(call)('queue_declare', { queue_name, config: configOf(options) }))
}

export function createQueueManagement(call: Call, checks?: ContractChecks): QueueManagement {
  const ask = asking(call)
  return { ...inspection(ask), ...control(ask), ...sources(ask, checks) }
}

function inspection(ask: Ask): Pick<QueueManagement, 'deadLetters' | 'info' | 'list' | 'peek'> {
  return {
    async list(pattern) {
      return (await ask('queue_list', { pattern })).map((queue) => ({
        name: queue.queue_name,
        clusterId: queue.cluster_id,
        nodes: queue.nodes,
        problem: queue.problem ?? queue.trouble ?? null,
      }))
    },
    info: (queue_name) => ask('queue_info', { queue_name }),
    async peek(queue_name, options = {}) {
      checkJobOptions('peek', options)
      const waiting = await ask('queue_peek', { queue_name, ...options })
      return waiting.map((message) => listed(message, message.attempts))
    },
    async deadLetters(queue_name, options = {}) {
      checkJobOptions('deadLetters', options)
      const letters = await ask('queue_dead_letters', { queue_name, ...options })
      return letters.map(({ attempts, detail, died_at: diedAt, message, reason }) => ({
        ...listed(message, attempts),
        reason,
        detail,
        diedAt,
      }))
    },
  }
}

function control(
  ask: Ask,
): Pick<QueueManagement, 'pause' | 'purge' | 'redrive' | 'remove' | 'resume' | 'update'> {
  return {
    update: async (queue_name, options) =>
      declared(await ask('queue_update', { queue_name, config: configOf(options) })),
    remove: async (queue_name) => (await ask('queue_delete', { queue_name })).deleted,
    async pause(queue_name) {
      await ask('queue_pause', { queue_name })
    },
    async resume(queue_name) {
      await ask('queue_resume', { queue_name })
    },
    purge: async (queue_name) => (await ask('queue_purge', { queue_name })).purged,
    async redrive(queue_name, message_id) {
      if (message_id !== undefined) checkName('the id of a message', message_id)
      return (await ask('queue_redrive', { queue_name, message_id })).redriven
    },
  }
}

/** The methods for schedules and topic routes, which add messages to a queue without a sender. */
function sources(
  ask: Ask,
  checks: ContractChecks | undefined,
): Pick<QueueManagement, 'routeTopic' | 'schedule' | 'unrouteTopic' | 'unschedule'> {
  return {
    async schedule(queue_name, schedule_name, options) {
      if (typeof schedule_name !== 'string')
        throw new InvalidOptionError(
          "the name of a schedule comes before its options: schedule('reports', 'nightly', { cron: '0 2 * * *' })",
        )
      checkJobOptions('schedule', options)
      const { cron, payload, timeZone, topic, ...ofMessage } = copyValue(options)
      const { due_at: dueAt } = await ask('queue_schedule', {
        queue_name,
        schedule_name,
        cron,
        topic,
        time_zone: timeZone,
        payload: checks
          ? await checks.sending(queue_name, payload ?? null, (kept) => kept)
          : payload,
        options: snakeCased(ofMessage),
      })
      return { dueAt: dueAt as number }
    },
    unschedule: async (queue_name, schedule_name) =>
      (await ask('queue_unschedule', { queue_name, schedule_name })).unscheduled,
    async routeTopic(topic_pattern, queue_name, options = {}) {
      checkJobOptions('routeTopic', options)
      const kwargs = { topic_pattern, queue_name, ...snakeCased(options) }
      return (await ask('queue_route_topic', kwargs)).routed
    },
    unrouteTopic: async (topic_pattern, queue_name) =>
      (await ask('queue_unroute_topic', { topic_pattern, queue_name })).unrouted,
  }
}

/** The node checks the options, because a newer node may know more of them than this client. */
function configOf(options: QueueOptions): Record<string, unknown> {
  if (typeof options !== 'object' || options === null || Array.isArray(options))
    throw new InvalidOptionError(
      'the options of a queue must be an object, such as { maxRetries: 8 }',
    )
  return snakeCased(options)
}

function declared({
  changes,
  has_triggers: hasTriggers,
  reason,
  status,
}: QueueDeclared): DeclaredQueue {
  const named = Object.entries(changes).map(([option, change]) => [
    option.replace(/_([a-z])/g, (_, letter: string) => letter.toUpperCase()),
    change,
  ])
  return {
    status,
    changes: Object.fromEntries(named),
    ...(reason !== undefined && { reason }),
    ...(hasTriggers && { hasTriggers }),
  }
}

function listed(message: ListedQueueMessage, attempts: number): ListedMessage {
  return {
    messageId: message.message_id,
    topic: message.topic,
    payload: message.payload,
    headers: message.options.headers,
    createdAt: message.created_at,
    attempts,
  }
}
