/** The entries of `QUEUE_OPERATIONS` with which messages are sent and consumed. */
import type { RawJson } from '../../core/wire/codec/json.ts'
import type { QueueSendResult } from './queue.ts'
import type { QueueMessageGuarantee } from './queue-guarantees.ts'
import {
  attempt,
  local_only,
  max_bytes,
  nullable,
  optional,
  options,
  output,
  payload,
  payloads,
  QUEUE_WAIT_SECONDS_MAX,
  type QueueOperation,
  queue_name,
  type RawArgument,
  rejection,
  required,
  subscriber_id,
  token,
  topic,
} from './queue-parameters.ts'

/** The maximum number of messages that one `queue_receive` takes. */
export const QUEUE_RECEIVE_MAX = 1_000

const message_id = required<string>('str')
const chosenId = nullable<string>(
  'str',
  'of the message; repeats under one id are dropped for five to ten minutes',
)
const delivery_guarantee = optional<QueueMessageGuarantee>(
  'str',
  'fire_and_forget, at_least_once, broadcast or quorum',
  'at_least_once',
)

/**
 * The parts of a `ReceivedQueueMessage` that are objects. Its full type needs the codecs of nodes.
 */
export interface Received {
  readonly payload: RawJson
  readonly options: { readonly headers: object }
}

export const MESSAGE_OPERATIONS = {
  queue_send: {
    summary: 'Sends a message to a queue, wherever it is.',
    input: {
      queue_name,
      payload,
      topic,
      delivery_guarantee,
      options,
      target_cluster: nullable<string>(
        'str',
        'where the queue is; the best that announces it if left out',
      ),
      message_id: chosenId,
    },
    output: output<QueueSendResult>(),
  },
  queue_send_many: {
    summary: 'Sends messages to a queue, each as queue_send does with a payload only.',
    input: { queue_name, payloads },
    output: output<readonly QueueSendResult[]>('list[dict]'),
  },
  queue_prepare_send: {
    summary:
      'Checks a message for a queue in PostgreSQL, and stores nothing. The caller passes queue_id and row to mpreg.send_prepared() within its own transaction.',
    input: { queue_name, payload, topic, options, message_id: chosenId, local_only },
    output: output<object>(),
  },
  queue_send_clusters: {
    summary:
      'Sends a message to the queues of that name in several clusters, if wanted only when enough of them agree.',
    input: {
      queue_name,
      payload,
      clusters: nullable<RawArgument<string[]>>(
        'list',
        'ids of the clusters; those in weights, or all that have the queue, if left out',
      ),
      quorum: nullable<number>(
        'float',
        'share of the weight that has to agree, such as 0.67; nobody is asked if left out',
      ),
      weights: nullable<RawArgument<Record<string, number>>>(
        'dict',
        'of the votes by cluster; 1 if left out',
      ),
      after: nullable<RawArgument<string[]>>(
        'list',
        'ids of messages that have to arrive before this one',
      ),
      clusters_required: nullable<number>(
        'int',
        'clusters that have to get it for a success; all if left out',
      ),
      topic,
      delivery_guarantee,
      options,
      message_id: chosenId,
      timeout_seconds: nullable<number>(
        'float',
        'for everything together; the time of the call if left out',
      ),
    },
    output: output<object>(),
  },
  queue_receive: {
    summary:
      'Takes messages from a queue. They come back unless queue_ack is called before their visibility timeout ends.',
    input: {
      queue_name,
      max_messages: optional<number>('int', `1 to ${QUEUE_RECEIVE_MAX}`, 1),
      wait_seconds: optional<number>(
        'float',
        `how long to wait for the first, at most ${QUEUE_WAIT_SECONDS_MAX}`,
        0,
      ),
      subscriber_id,
      max_bytes,
      local_only,
      only_cancelling: optional<boolean>(
        'bool',
        'takes only runs that are being cancelled, and does not wait',
        false,
      ),
    },
    output: output<readonly Received[]>('list[dict]'),
  },
  queue_cancel_receive: {
    summary: 'Ends the waiting queue_receive of a consumer without a message, so that it can stop.',
    input: { queue_name, subscriber_id, local_only },
    output: output<{ readonly cancelled: number }>(),
  },
  queue_ack: {
    summary: 'Acknowledges a message that has been processed.',
    input: { queue_name, message_id, subscriber_id, attempt, local_only, token },
    output: output<{ readonly acknowledged: boolean }>(),
  },
  queue_ack_many: {
    summary: 'Acknowledges messages that have been processed.',
    input: {
      queue_name,
      messages: required<readonly (readonly [id: string, attempt: number, token?: string])[]>(
        'list[list]',
        'of each its id, the attempt that is meant, and optionally its token',
      ),
      subscriber_id,
      local_only,
    },
    output: output<{ readonly not_acknowledged: readonly string[] }>(),
  },
  queue_nack: {
    summary: 'Gives a message back: for another try, at once or later, or for good.',
    input: {
      ...rejection,
      local_only,
      token,
      frame: nullable<string>('str', 'where the handler threw, for the comparison of cases'),
      cause: nullable<string>('str', 'the innermost cause of the error, for the diagnosis'),
    },
    // Consumers of 0.8.0 send the last two only while the answer says that this node takes them.
    output: output<{
      readonly rejected: boolean
      readonly takes_frame?: true
      readonly takes_cause?: true
    }>(),
  },
  queue_extend: {
    summary: 'Gives a consumer more time for a message, from now on; never less than it had.',
    input: {
      queue_name,
      message_id,
      subscriber_id,
      attempt,
      seconds: nullable<number>('float', 'how long; null: the timeout of the message'),
      local_only,
      token,
      tell_last: optional<boolean>('bool', 'also answer whether this is the last attempt', false),
    },
    output: output<{
      readonly extended: boolean
      readonly is_last?: boolean | undefined
      readonly postpones_seconds?: number | undefined
    }>(),
  },
  queue_progress: {
    summary:
      'Notes how far the work on a message is. queue_info shows it until the message is acknowledged or returns.',
    input: {
      queue_name,
      message_id,
      progress: required<string>('str', 'any text, such as "3 of 10 pages"'),
      subscriber_id,
      attempt,
      local_only,
      token,
    },
    output: output<{ readonly noted: boolean }>(),
  },
  queue_note_work: {
    summary: "Reports the nested calls of a message's handler, for measurements and traces.",
    input: {
      queue_name,
      message_id,
      nested_ms: required<number>('float'),
      steps: required<readonly unknown[]>('list[dict]'),
      local_only,
      attributes: nullable<readonly unknown[]>('list[dict]', 'each with source, name and value'),
    },
    output: output<object>(),
  },
} as const satisfies Readonly<Record<string, QueueOperation>>
