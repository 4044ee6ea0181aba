/**
 * The operations on queues, each declared once. A node's `queue_*` function follows from this
 * table. For the operations that manage queues, so do the types of the client's method, the `mpreg
 * queue` command, the operator's action and the entry in the audit log. Clients import only types.
 */

import type { CreationRefusal } from '../../core/wire/systems/queue-refusals.ts'
import { ERASURE_OPERATIONS } from './erasure-operations.ts'
import { EVENT_OPERATIONS } from './event-operations.ts'
import type { QueueConfig, QueueCounts, QueueInfo, RouteStrategy } from './queue.ts'
import type { QueueMessageGuarantee } from './queue-guarantees.ts'
import { JOB_OPERATIONS } from './queue-job-operations.ts'
import { MESSAGE_OPERATIONS } from './queue-message-operations.ts'
import {
  local_only,
  max_bytes,
  nullable,
  optional,
  output,
  type Parameter,
  payloads,
  type QueueOperation,
  queue_name,
  required,
} from './queue-parameters.ts'
import { FORK_OPERATIONS } from './run-forks.ts'
import { SCHEDULE_OPERATIONS } from './schedule-operations.ts'

/** The node that has the queue. */
interface AtNode {
  readonly node_id: string
  readonly cluster_id: string
}

/** The options that a declaration or an update changed, by their wire names. */
export type QueueOptionChanges = {
  readonly [Option in keyof QueueConfig]?: {
    readonly from: Exclude<QueueConfig[Option], undefined> | null
    readonly to: Exclude<QueueConfig[Option], undefined>
  }
}

export interface QueueDeclared extends AtNode {
  /** `deferred` means that the node applies the declaration as soon as it can. */
  readonly status: 'created' | 'updated' | 'unchanged' | 'deferred'
  readonly changes: QueueOptionChanges
  /** Why the declaration was deferred. */
  readonly reason?: string
  /** Identifies the queue. It changes when another queue of the same name takes its place. */
  readonly queue_id?: string
  /** Set by a node that only relayed the call, so that the audit log has the change once. */
  readonly is_recorded?: true
  /**
   * Tells the node that passed the declaration on to try another, as this one has set the name
   * aside.
   */
  readonly is_set_aside?: true
  /** Set if a worker has ever declared triggers, so that each worker must state its own. */
  readonly has_triggers?: true
}

export interface QueueCreated extends AtNode {
  readonly created: boolean
  readonly error_message: string | null
  /** Absent if the queue was created. */
  readonly error_code?: CreationRefusal
}

/** A waiting message or dead letter, as a node lists it. */
export interface ListedQueueMessage {
  readonly message_id: string
  readonly topic: string
  readonly payload: unknown
  readonly options: { readonly headers: Readonly<Record<string, string>> }
  readonly created_at: number
}

interface ListedDeadLetter {
  readonly message: ListedQueueMessage
  readonly reason: string
  readonly detail: string | null
  readonly attempts: number
  readonly died_at: number
}

interface QueueListing {
  readonly queue_name: string
  readonly cluster_id: string
  readonly nodes: readonly string[]
  readonly problem: string | null
  readonly trouble?: string | null
}

type Paused = AtNode & { readonly paused: boolean; readonly unchanged?: true }

const target_cluster = nullable<string>('str', "cluster of the queue; the caller's if left out")
const topic_pattern = required<string>('str', 'pattern of the topics')
const delivery_guarantee = optional<QueueMessageGuarantee>(
  'str',
  'of the messages',
  'at_least_once',
)
const wholeQueue = { queue_name, target_cluster, local_only }

export const QUEUE_OPERATIONS = {
  ...MESSAGE_OPERATIONS,
  ...JOB_OPERATIONS,
  ...FORK_OPERATIONS,
  ...ERASURE_OPERATIONS,
  ...EVENT_OPERATIONS,
  ...SCHEDULE_OPERATIONS,
  queue_declare: {
    summary: 'Create a queue for the whole cluster, or update the given options if it exists.',
    input: {
      queue_name,
      config: nullable<Partial<QueueConfig>>(
        'dict',
        'options; those left out stay as they are, except a declared message_ttl_seconds',
      ),
      target_cluster,
      local_only,
      candidate: nullable<string>(
        'str',
        'between nodes: only asks which node is to create the queue, and proposes this one',
      ),
    },
    output: output<QueueDeclared>(),
    permission: 'administer',
    done: 'declared',
  },
  queue_update: {
    summary: 'Change options of an existing queue. Its messages are kept.',
    input: {
      queue_name,
      config: required<Partial<QueueConfig>>('dict', 'options; those left out stay as they are'),
      target_cluster,
      local_only,
    },
    output: output<QueueDeclared>(),
    permission: 'operate',
    done: 'updated',
  },
  queue_create: {
    summary: 'Create a queue, unless the cluster has one of that name.',
    input: {
      queue_name,
      config: nullable<Partial<QueueConfig>>('dict', 'options; the defaults for those left out'),
      target_cluster,
      local_only: optional<boolean>(
        'bool',
        'a queue of this node by itself, whatever other nodes have',
        false,
      ),
      force: optional<boolean>(
        'bool',
        'even if an unreachable node has a queue of that name',
        false,
      ),
    },
    output: output<QueueCreated>(),
    permission: 'administer',
  },
  queue_delete: {
    summary: 'Delete a queue with all its messages.',
    input: wholeQueue,
    output: output<AtNode & { readonly deleted: boolean }>(),
    permission: 'administer',
    done: 'deleted',
  },
  queue_merge: {
    summary: 'Merge all queues of this name on the nodes of the cluster into one.',
    input: wholeQueue,
    output: output<{
      readonly node_id: string | null
      readonly cluster_id: string
      readonly not_merged: readonly { readonly node_id: string; readonly problem: string }[]
    }>(),
    permission: 'operate',
    done: 'merged with those of its name at other nodes',
  },
  queue_discard: {
    summary: 'Delete the copies of a queue that nodes have set aside. The queue itself is kept.',
    input: wholeQueue,
    output: output<{
      readonly discarded: readonly string[]
      readonly not_discarded: readonly { readonly node_id: string; readonly problem: string }[]
    }>(),
    permission: 'administer',
    done: 'cleared of the copies that were set aside',
  },
  queue_pause: {
    summary: 'Stop deliveries. The queue still accepts messages.',
    input: wholeQueue,
    output: output<Paused>(),
    permission: 'operate',
    done: 'paused',
    undoneBy: 'resume',
  },
  queue_resume: {
    summary: 'Let a paused queue deliver again.',
    input: wholeQueue,
    output: output<Paused>(),
    permission: 'operate',
    done: 'resumed',
    undoneBy: 'pause',
  },
  queue_purge: {
    summary:
      'Remove all waiting messages, jobs, runs and events. Those in flight and dead letters stay.',
    input: wholeQueue,
    output: output<AtNode & { readonly purged: number }>(),
    permission: 'operate',
    done: 'emptied',
  },
  queue_purge_preview: {
    summary: 'Say what a purge would remove.',
    input: {
      ...wholeQueue,
      of_deletion: optional<boolean>('bool', 'count what deleting the queue would remove', false),
    },
    output: output<{ readonly summary: string }>(),
  },
  queue_redrive: {
    summary: 'Put dead letters back into their queue.',
    input: {
      queue_name,
      message_id: nullable<string>('str', 'of the one; null: all'),
      target_cluster,
      local_only,
    },
    output: output<AtNode & { readonly redriven: number }>(),
    permission: 'operate',
    done: 'given its dead letters again',
  },
  queue_list: {
    summary: 'List the queues of all nodes that the node knows.',
    input: {
      pattern: nullable<string>('str', 'only names that match; * and # are wildcards'),
    },
    output: output<readonly QueueListing[]>('list[dict]'),
    permission: 'read',
  },
  queue_info: {
    summary: 'Show the state of a queue, and how far its consumers are with their messages.',
    input: { queue_name, local_only },
    output: output<QueueInfo>(),
    permission: 'read',
  },
  queue_peek: {
    summary: 'Show the first waiting messages, and leave them in the queue.',
    input: {
      queue_name,
      limit: optional<number>('int', 'maximum number, up to 1000', 10),
      max_bytes,
      local_only,
      tags: nullable<object>('dict', 'only those that have all of these tags'),
    },
    output: output<readonly (ListedQueueMessage & { readonly attempts: number })[]>('list[dict]'),
    permission: 'operate',
  },
  queue_dead_letters: {
    summary: 'List dead letters, oldest first, with the reason for each.',
    input: {
      queue_name,
      limit: optional<number>('int', 'most of them', 100),
      max_bytes,
      local_only,
      tags: nullable<object>('dict', 'only those that have all of these tags'),
    },
    output: output<readonly ListedDeadLetter[]>('list[dict]'),
    permission: 'operate',
  },
  queue_schedule: {
    summary:
      'Send a message again and again, at the times of a cron expression. Replaces a schedule of the same name.',
    input: {
      queue_name,
      schedule_name: required<string>('str', 'name of the schedule'),
      cron: required<string>(
        'str',
        'minute, hour, day of the month, month, weekday; "0 9 * * 1-5" is 9:00 on working days',
      ),
      payload: optional<unknown>('Any', 'the message', null),
      time_zone: optional<string>('str', 'time zone of the schedule, such as Europe/Berlin', 'UTC'),
      topic: nullable<string>('str', 'topic of the message; default: the name of the queue'),
      delivery_guarantee,
      options: nullable<object>('dict', 'of the message'),
      target_cluster,
      local_only,
    },
    output: output<AtNode & { readonly due_at: number | null }>(),
    permission: 'operate',
  },
  queue_unschedule: {
    summary: 'End a recurring message.',
    input: {
      queue_name,
      schedule_name: required<string>('str', 'name of the schedule'),
      target_cluster,
      local_only,
    },
    output: output<AtNode & { readonly unscheduled: boolean }>(),
    permission: 'operate',
  },
  queue_route_topic: {
    summary: 'From now on, publications on matching topics are enqueued.',
    input: {
      topic_pattern,
      queue_name,
      delivery_guarantee,
      local_only,
      strategy: optional<RouteStrategy>(
        'str',
        'how queues of the node share the pattern',
        'fanout_all',
      ),
      priority: optional<number>('int', 'for priority_weighted; the highest goes first', 0),
      weight: optional<number>('float', 'its share among the others', 1),
    },
    output: output<{ readonly routed: boolean }>(),
    permission: 'operate',
  },
  queue_unroute_topic: {
    summary: 'End a topic route of a queue.',
    input: { topic_pattern, queue_name, local_only },
    output: output<{ readonly unrouted: boolean }>(),
    permission: 'operate',
  },
  queue_counts: {
    summary:
      'Messages and consumers of queues, for each node that has them. Nodes that do not answer are left out.',
    input: {
      queue_name: optional<string>('str', 'only names that match; * and # are wildcards', '#'),
      local_only,
    },
    output: output<readonly QueueCounts[]>('list[dict]'),
  },
  queue_trust_cluster: {
    summary: 'Counts the votes of a cluster again that has contradicted itself.',
    input: { cluster: required<string>('str', 'id of the cluster') },
    output: output<{ readonly trusted: boolean; readonly node_id: string }>(),
  },
  queue_between_nodes: {
    summary:
      'For other nodes: takes the messages of a queue that arose apart under the same name, and says which queues are away.',
    input: { request: required<string>('str'), payloads: { ...payloads, doc: 'of the messages' } },
    output: output<unknown>('Any'),
    runsWhereItArrives: true,
  },
} as const satisfies Readonly<Record<string, QueueOperation>>

export type QueueOperationName = keyof typeof QUEUE_OPERATIONS

/** The operations that wait for an event, so that their duration says nothing. */
export const LONG_POLLS: readonly string[] = [
  'queue_erase',
  'queue_job_output',
  'queue_job_status',
  'queue_receive',
]

type Parameters<Name extends QueueOperationName> = (typeof QUEUE_OPERATIONS)[Name]['input']
type ValueOf<P> = P extends Parameter<infer T> ? T : never
type Defaulted<P> = { [K in keyof P]: 'default' extends RequiredKeys<P[K]> ? K : never }[keyof P]
type RequiredKeys<T> = { [K in keyof T]-?: object extends Pick<T, K> ? never : K }[keyof T]

/** The arguments as the node's implementation receives them, with the defaults filled in. */
export type QueueInput<Name extends QueueOperationName> = {
  readonly [K in keyof Parameters<Name>]: ValueOf<Parameters<Name>[K]>
}

/** The keyword arguments as a caller passes them. */
export type QueueKwargs<Name extends QueueOperationName> = Omit<
  QueueInput<Name>,
  Defaulted<Parameters<Name>>
> & {
  readonly [K in Defaulted<Parameters<Name>>]?: ValueOf<Parameters<Name>[K]> | undefined
}

export type QueueOutput<Name extends QueueOperationName> =
  (typeof QUEUE_OPERATIONS)[Name]['output'] extends { readonly answer?: infer T } ? T : never
