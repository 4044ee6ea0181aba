/**
 * Creates, inspects and controls queues by calling the `queue_*` functions of a node. The methods
 * are documented in management-api.ts.
 */
import { snakeCased } from '../../base/index.ts'
import { InvalidOptionError, type QueueInfo } from '../../wire/browser.ts'
import { checkName, checkOptions } from '../check-options.ts'
import type { ContractChecks } from '../contract/checks.ts'
import { OperationRefusedError } from '../errors.ts'
import type { ListedMessage, QueueManagement } from './management-api.ts'

type Arguments = Readonly<Record<string, unknown>>
type Call = (options: { readonly kwargs: Arguments }, fun: string) => Promise<unknown>
/** Calls a `queue_*` function for one queue. */
type Ask = <T>(fun: string, queue: string, kwargs?: Arguments) => Promise<T>

interface WireMessage {
  readonly message_id: string
  readonly topic: string
  readonly payload: unknown
  readonly options: { readonly headers: Readonly<Record<string, string>> }
  readonly created_at: number
}

interface WireDeadLetter {
  readonly message: WireMessage
  readonly reason: string
  readonly detail: string | null
  readonly attempts: number
  readonly died_at: number
}

interface WireQueue {
  readonly queue_name: string
  readonly cluster_id: string
  readonly nodes: readonly string[]
  readonly problem: string | null
  readonly trouble?: string | null
}

/** Every error message with which `queue_create` reports an existing queue contains this text. */
const EXISTS = 'a queue of that name'

export function createQueueManagement(call: Call, checks?: ContractChecks): QueueManagement {
  const ask: Ask = async <T>(fun: string, queue: string, kwargs: Arguments = {}) => {
    checkName('the name of a queue', queue)
    return (await call({ kwargs: { queue_name: queue, ...snakeCased(kwargs) } }, fun)) as T
  }
  return { ...inspection(call, ask), ...control(ask), ...sources(ask, checks) }
}

function inspection(
  call: Call,
  ask: Ask,
): Pick<QueueManagement, 'deadLetters' | 'info' | 'list' | 'peek'> {
  return {
    async list(pattern) {
      const queues = (await call({ kwargs: snakeCased({ pattern }) }, 'queue_list')) as WireQueue[]
      return queues.map((queue) => ({
        name: queue.queue_name,
        clusterId: queue.cluster_id,
        nodes: queue.nodes,
        problem: queue.problem ?? queue.trouble ?? null,
      }))
    },
    info: (queue) => ask<QueueInfo>('queue_info', queue),
    async peek(queue, options = {}) {
      checkOptions('peek', options)
      const waiting = await ask<(WireMessage & { attempts: number })[]>(
        'queue_peek',
        queue,
        options,
      )
      return waiting.map((message) => listed(message, message.attempts))
    },
    async deadLetters(queue, options = {}) {
      checkOptions('deadLetters', options)
      const letters = await ask<WireDeadLetter[]>('queue_dead_letters', queue, options)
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
): Pick<QueueManagement, 'create' | 'pause' | 'purge' | 'redrive' | 'remove' | 'resume'> {
  return {
    async create(queue, options = {}) {
      const { error_message: problem } = await ask<{ error_message: string | null }>(
        'queue_create',
        queue,
        { config: snakeCased(options) },
      )
      if (problem === null || problem.includes(EXISTS)) return problem === null
      throw new OperationRefusedError(`queue ${queue} was not created: ${problem}`)
    },
    remove: async (queue) => (await ask<{ deleted: boolean }>('queue_delete', queue)).deleted,
    async pause(queue) {
      await ask('queue_pause', queue)
    },
    async resume(queue) {
      await ask('queue_resume', queue)
    },
    purge: async (queue) => (await ask<{ purged: number }>('queue_purge', queue)).purged,
    async redrive(queue, messageId) {
      if (messageId !== undefined) checkName('the id of a message', messageId)
      return (await ask<{ redriven: number }>('queue_redrive', queue, { messageId })).redriven
    },
  }
}

/** The methods for schedules and topic routes, which add messages to a queue without a sender. */
function sources(
  ask: Ask,
  checks: ContractChecks | undefined,
): Pick<QueueManagement, 'routeTopic' | 'schedule' | 'unrouteTopic' | 'unschedule'> {
  return {
    async schedule(queue, scheduleName, options) {
      if (typeof scheduleName !== 'string')
        throw new InvalidOptionError(
          "the name of a schedule comes before its options: schedule('reports', 'nightly', { cron: '0 2 * * *' })",
        )
      checkOptions('schedule', options)
      const { fairKey, headers, orderKey, priority, replaceKey, ...ofSchedule } = options
      const { due_at: dueAt } = await ask<{ due_at: number }>('queue_schedule', queue, {
        scheduleName,
        ...ofSchedule,
        ...(checks && { payload: await checks.stripMessage(queue, options.payload) }),
        options: snakeCased({ fairKey, headers, orderKey, priority, replaceKey }),
      })
      return { dueAt }
    },
    async unschedule(queue, scheduleName) {
      const answer = await ask<{ unscheduled: boolean }>('queue_unschedule', queue, {
        scheduleName,
      })
      return answer.unscheduled
    },
    async routeTopic(topicPattern, queue, options = {}) {
      checkOptions('routeTopic', options)
      const kwargs = { topicPattern, ...options }
      return (await ask<{ routed: boolean }>('queue_route_topic', queue, kwargs)).routed
    },
    async unrouteTopic(topicPattern, queue) {
      const answer = await ask<{ unrouted: boolean }>('queue_unroute_topic', queue, {
        topicPattern,
      })
      return answer.unrouted
    },
  }
}

function listed(message: WireMessage, attempts: number): ListedMessage {
  return {
    messageId: message.message_id,
    topic: message.topic,
    payload: message.payload,
    headers: message.options.headers,
    createdAt: message.created_at,
    attempts,
  }
}
