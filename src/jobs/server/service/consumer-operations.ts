/**
 * The operations for consumers, which receive messages and then acknowledge or reject each one.
 * Consumers with long-running work can extend their deadline and report progress.
 */

import {
  CONNECTION_PHASES,
  type ConnectionPhases,
  copiedText,
  type NestedStep,
  STATEMENT_CHARACTERS_MAX,
  STEPS_MAX,
  UNLISTED_MAX,
  type UnlistedRequests,
} from '../../../core/base/index.ts'
import { type Call, originOf, RunningCall } from '../../../core/rpc/calls.ts'
import {
  checkedAttributes,
  checkedStoredError,
  encodeJson,
  extendsMessages,
  frameOf,
  type JobFailureReport,
  programIn,
  quoted,
  RawJson,
} from '../../../core/wire/index.ts'
import { JOB_POSTPONED_SECONDS } from '../../storage/index.ts'
import {
  type ConcreteQueueOptions,
  QUEUE_RECEIVE_MAX,
  type QueueInput,
  type ReceivedQueueMessage,
} from '../../wire/index.ts'
import { andThen } from '../front/and-then.ts'
import type { MessageMeters } from '../front/counts/message-meters.ts'
import type { Queue } from '../front/queue.ts'
import { checkCount } from '../front/request-checks.ts'
import type { MessageAttempt } from '../front/stored-message.ts'
import type { QueueAccess } from '../registry/queue-access.ts'
import { waitMsOf } from './job-requests.ts'
import type { JobServiceDeps, Operation } from './operation.ts'
import { operation, operationAtQueue } from './operation.ts'

/**
 * Nodes of 0.8.0 forward the argument `cause` only to a node whose `queue_nack` has the second tag,
 * and merge an encrypted queue only into one that has the first.
 */
const NACK_TAGS = ['knows-encryption', 'takes-cause']

export function consumerOperations(access: QueueAccess, deps: JobServiceDeps): Operation[] {
  return [
    noteOperation(access, deps.meters),
    receiveOperation(access, deps),
    operationAtQueue(access, 'queue_cancel_receive', (queue, { subscriber_id }) => ({
      cancelled: queue.cancelReceive(subscriber_id),
    })),
    operationAtQueue(access, 'queue_ack', (queue, { attempt, message_id, subscriber_id, token }) =>
      andThen(
        queue.durably.acknowledge(
          message_id,
          subscriber_id,
          attempt ?? undefined,
          token ?? undefined,
        ),
        (acknowledged) => ({ acknowledged }),
      ),
    ),
    operationAtQueue(access, 'queue_ack_many', (queue, { messages, subscriber_id }) =>
      andThen(
        queue.durably.acknowledgeMany(messages.map(withoutNullToken), subscriber_id),
        (late) => ({
          not_acknowledged: late,
        }),
      ),
    ),
    nackOperation(access, deps),
    operationAtQueue(access, 'queue_job_fail', (queue, input) =>
      reject(queue, input, deps, input.error),
    ),
    operationAtQueue(access, 'queue_extend', (queue, input) => {
      const { attempt, seconds, token } = input
      const more = {
        attempt: attempt ?? undefined,
        seconds: seconds ?? undefined,
        token: token ?? undefined,
      }
      const extending = queue.extend(input.message_id, input.subscriber_id, more)
      if (input.tell_last) return withIsLast(queue, input, extending)
      return andThen(extending, (extended) => ({ extended }))
    }),
    operationAtQueue(access, 'queue_progress', (queue, input) => {
      const { attempt, message_id, progress, subscriber_id, token } = input
      const noting = queue.noteProgress(
        message_id,
        subscriber_id,
        progress,
        attempt ?? undefined,
        token ?? undefined,
      )
      return andThen(noting, (noted) => ({ noted }))
    }),
  ]
}

async function withIsLast(
  queue: Queue,
  { message_id }: QueueInput<'queue_extend'>,
  extending: boolean | Promise<boolean>,
) {
  const extended = await extending
  const { isLast, postponedSeconds = null } = (await queue.operations.retriesOf(message_id)) ?? {}
  const left = postponedSeconds === null ? undefined : JOB_POSTPONED_SECONDS - postponedSeconds
  return { extended, is_last: isLast, postpones_seconds: left }
}

function receiveOperation(
  access: QueueAccess,
  { asked, meters, screen }: JobServiceDeps,
): Operation {
  const receive = (input: QueueInput<'queue_receive'>, call: Call) => {
    const { max_messages: max, queue_name: name, subscriber_id: subscriberId } = input
    checkCount(name, 'max_messages', max)
    checkCount(name, 'max_bytes', input.max_bytes)
    const { only_cancelling: onlyCancelling } = input
    const wait = onlyCancelling ? 0 : Math.max(0, input.wait_seconds)
    const bytesMax = access.bytesFor(call, input.max_bytes)
    const kwargs = () => ({
      max_messages: max,
      wait_seconds: wait,
      subscriber_id: subscriberId,
      max_bytes: bytesMax,
      only_cancelling: onlyCancelling,
    })
    return access.at(name, input.local_only, call, kwargs, (queue) => {
      const waitSeconds = waitMsOf(call, wait) / 1000
      meters?.asked(subscriberId, originOf(call))
      const request = {
        max: Math.min(max, QUEUE_RECEIVE_MAX),
        bytesMax,
        waitSeconds,
        subscriberId,
        onlyCancelling,
        isRemote: call.caller.connectionId !== '',
        consumer: onlyCancelling
          ? undefined
          : asked?.(name, subscriberId, call.caller, waitSeconds > 0),
        takesUnstored: true,
        call: call instanceof RunningCall ? call : undefined,
        signal: call instanceof RunningCall ? undefined : call.signal,
      }
      const { dead_letter_max_receives: deliveries_max } = queue.config
      const fetched = queue.receive(request)
      const received = screen ? Promise.resolve(fetched).then((all) => screen(input, all)) : fetched
      if (deliveries_max === null) return received
      return andThen(received, (all) => all.map((one) => ({ ...one, deliveries_max })))
    })
  }
  const encode = createReceivedText() as (messages: readonly object[]) => RawJson
  return operation('queue_receive', receive, { encode })
}

/** A null token means that there is none, as it does in the other functions. */
function withoutNullToken(message: MessageAttempt): MessageAttempt {
  return message[2] === null ? [message[0], message[1]] : message
}

function nackOperation(access: QueueAccess, deps: JobServiceDeps): Operation {
  return operation(
    'queue_nack',
    (input, call) => {
      const { local_only: isLocal, queue_name: name, ...others } = input
      const kwargs = () => others
      const answer = access.at(name, isLocal, call, kwargs, (queue) => reject(queue, input, deps))
      // Consumers of 0.8.0 send `frame` and `cause` only while their node says that it takes them.
      const { subscriber_id: id } = input
      if (isLocal || (programIn(id) === undefined && !extendsMessages(id))) return answer
      return andThen(answer, (given) => ({
        ...((given instanceof RawJson ? given.parse() : given) as { readonly rejected: boolean }),
        takes_frame: true as const,
        takes_cause: true as const,
      }))
    },
    { tags: NACK_TAGS },
  )
}

function reject(
  queue: Queue,
  input: Omit<QueueInput<'queue_nack'>, 'cause' | 'frame'> & {
    readonly cause?: string | null
    readonly frame?: string | null
  },
  { meters }: JobServiceDeps,
  thrown?: unknown,
) {
  const { attempt, delay_seconds: delay, detail, message_id, requeue, subscriber_id } = input
  const delaySeconds = delay === null ? undefined : Math.max(0, delay)
  const error = checkedStoredError(thrown)
  const rejection = {
    attempt: attempt ?? undefined,
    token: input.token ?? undefined,
    requeue,
    delaySeconds,
    detail,
    error,
    isPostponed: (thrown as JobFailureReport | null | undefined)?.is_postponed === true,
  }
  if (error !== undefined && detail) meters?.causes.note(queue.name, detail, error, message_id)
  else if (detail)
    meters?.causes.noteCause(queue.name, detail, input.cause ?? undefined, message_id)
  meters?.threwAt(queue.name, message_id, input.frame ?? frameOf(error), error)
  return andThen(queue.durably.reject(message_id, subscriber_id, rejection), (rejected) => {
    meters?.threwAt(queue.name, message_id, undefined)
    return { rejected }
  })
}

/**
 * Serialises messages for the reply to a consumer. These replies are most of what a busy queue
 * sends, so the JSON is built by hand, field by field.
 */
function createReceivedText(): (messages: readonly ReceivedQueueMessage[]) => RawJson {
  /** Most messages use their queue's default options, so the encoded options are cached. */
  let latest: { readonly options: ConcreteQueueOptions; readonly text: string } | undefined

  function messageText(message: ReceivedQueueMessage): string {
    const { options, payload } = message
    if (latest?.options !== options) latest = { options, text: encodeJson(options) }
    const max = message.deliveries_max ? `,"deliveries_max":${message.deliveries_max}` : ''
    return `{"message_id":${quoted(message.message_id)},"topic":${quoted(message.topic)},"payload":${payload.text},"delivery_guarantee":"${message.delivery_guarantee}","options":${latest.text},"created_at":${message.created_at},"attempt":${message.attempt},"token":"${message.token}"${max}}`
  }

  return (messages) => {
    // Concatenate instead of using `join`, which would copy all payloads once more.
    let list = ''
    for (const message of messages) list += `${list === '' ? '' : ','}${messageText(message)}`
    return new RawJson(`[${list}]`)
  }
}

const TEXT_CHARACTERS_MAX = 300

/**
 * Lets a consumer report the calls and sends that its handler made, and the attributes of that
 * work, just before it acknowledges.
 */
function noteOperation(access: QueueAccess, meters: MessageMeters | undefined): Operation {
  return operation('queue_note_work', (input, call) => {
    const { local_only: isLocal, queue_name: queue, ...others } = input
    const { attributes } = input
    const kwargs = () => others
    return access.at(queue, isLocal, call, kwargs, ({ name }) => {
      meters?.noted(name, input.message_id.slice(0, TEXT_CHARACTERS_MAX), {
        nestedMs: millisecondsIn(input.nested_ms),
        steps: input.steps.slice(0, STEPS_MAX).map(checkedStep),
        attributes: attributes === null ? undefined : checkedAttributes(attributes),
      })
      return {}
    })
  })
}

function checkedStep(given: unknown, index: number): NestedStep {
  const { answer, connection, error, id, ms, name, offset_ms, summary, unlisted } = membersOf(given)
  const hasUnlisted = index === STEPS_MAX - 1 && Array.isArray(unlisted)
  return {
    id: textIn(id),
    name: textIn(name),
    offset_ms: millisecondsIn(offset_ms),
    ms: ms === null ? null : millisecondsIn(ms),
    error: textIn(error),
    ...(summary !== undefined && { summary: textIn(summary) }),
    ...(answer !== undefined && { answer: textIn(answer) }),
    ...(connection !== undefined && { connection: checkedPhases(connection) }),
    ...checkedSource(given),
    ...(hasUnlisted && { unlisted: unlisted.slice(0, UNLISTED_MAX).map(checkedUnlisted) }),
  }
}

function checkedUnlisted(given: unknown): UnlistedRequests {
  const group = membersOf(given)
  return {
    name: textIn(group.name),
    summary: textIn(group.summary),
    answer: textIn(group.answer),
    error: textIn(group.error),
    count: Number.isSafeInteger(group.count) ? Math.max(1, group.count as number) : 1,
    offset_ms: millisecondsIn(group.offset_ms),
    end_ms: millisecondsIn(group.end_ms),
    total_ms: millisecondsIn(group.total_ms),
    longest_ms: millisecondsIn(group.longest_ms),
    ...checkedSource(given),
  }
}

function checkedPhases(given: unknown): ConnectionPhases {
  const phases: ConnectionPhases = {}
  for (const phase of CONNECTION_PHASES) {
    const ms = membersOf(given)[phase]
    if (ms !== undefined) phases[phase] = ms === null ? null : millisecondsIn(ms)
  }
  return phases
}

function checkedSource(given: unknown): Pick<NestedStep, 'line' | 'statement'> {
  const { line, statement } = membersOf(given)
  return {
    ...(line !== undefined && { line: textIn(line) }),
    ...(statement !== undefined && { statement: textIn(statement, STATEMENT_CHARACTERS_MAX) }),
  }
}

function membersOf(given: unknown): Readonly<Record<string, unknown>> {
  return Object(given)
}

function textIn(value: unknown, max = TEXT_CHARACTERS_MAX): string {
  return typeof value === 'string' ? copiedText(value, max) : ''
}

function millisecondsIn(value: unknown): number {
  return Number.isFinite(value) ? Math.max(0, value as number) : 0
}
