/** The request and result types of the queue store in PostgreSQL. */
import type { Tags } from '../../wire/index.ts'

/** @param state The state after the previous decision, or null if this is the first one. */
export type Decide = (state: string | null) => { readonly choice: string; readonly state: string }

export interface PostgresQueueDefinition {
  /** The queue's number. This database never reuses it, not even for a queue with the same name. */
  readonly number: number
  /** An id that is unique across databases. */
  readonly id: string
  readonly name: string
  readonly config: string
  /** The configuration with which the queue was created, or null if it has never changed. */
  readonly firstConfig: string | null
  readonly isPaused: boolean
}

/** The upkeep that a sweep may find. A flag that is absent is unknown, and counts as true. */
export interface DueUpkeep {
  readonly hasSuperseded?: boolean
  readonly hasTimeouts?: boolean
  readonly hasPromotions?: boolean
  readonly hasWakes?: boolean
}

export interface PostgresQueueState extends PostgresQueueDefinition, DueUpkeep {
  /** Whether a failed job waits for its handler, or soon will. It is absent if unknown. */
  readonly hasFailures?: boolean
  /** How many runs wait for a slot, and whether any is being cancelled. */
  readonly held: number
  readonly hasCancelling: boolean
  /** Whether a run may be able to begin, or to return to its slot. */
  readonly hasSlotChanges: boolean
  /** A JSON object that maps topic patterns to delivery guarantees. */
  readonly routes: string
  /** A JSON object that says, for each topic pattern, how the queue shares it with other queues. */
  readonly shares: string
  /** A JSON list of {@link PostgresSchedule}. */
  readonly schedules: string
  /** The number of waiting messages, including delayed ones. */
  readonly waiting: number
  readonly delayed: number
  readonly inFlight: number
  readonly dead: number
  /** The current time on the database server, in Unix milliseconds. */
  readonly nowMs: number
}

export interface PostgresQueueDeaths extends PostgresQueueState {
  /** A JSON list of the latest dead letters, with their `reason`, `detail` and `agoSeconds`. */
  readonly deaths: string
}

export interface PostgresSchedule {
  readonly name: string
  /** When the next tick is due, in Unix milliseconds. */
  readonly dueMs: number
  readonly body: string
  /** It is only read. Declaring a schedule again does not change it. */
  readonly isPaused?: boolean
}

export interface PostgresMessage {
  readonly id: string
  readonly topic: string
  /** A safe integer. Messages with a higher rank are delivered first. */
  readonly rank: number
  /** The order key, or null. Messages with the same key are delivered one at a time, in order. */
  readonly key: string | null
  /** The key by which a fair queue groups the message. It is absent in other queues. */
  readonly fairKey?: string | undefined
  /** The message replaces those with the same key that are waiting for their first delivery. */
  readonly replaceKey?: string | undefined
  /** Set when the queue is full. The message is then added only if it replaces another one. */
  readonly mustReplace?: boolean | undefined
  readonly body: string
  /** Set if the message is a job. */
  readonly jobFacts?: PostgresJobFacts | undefined
  readonly tags?: Tags | undefined
  /** These two options set `rank` and `deliveriesMax` again after a redrive. */
  readonly priority?: number
  readonly maxRetries?: number
  readonly delaySeconds: number
  readonly deliveriesMax: number
  /**
   * The acknowledgement timeout for a consumer that pulled the message. `pushedSeconds` is the
   * timeout for the subscribers of a node.
   */
  readonly pulledSeconds: number
  readonly pushedSeconds: number
  /** Another message with the same fingerprint is refused for this many seconds. */
  readonly fingerprint: { readonly text: string; readonly seconds: number } | undefined
  /** The idempotency key under which the sender may repeat the send for this many seconds. */
  readonly repeatKey?: { readonly text: string; readonly seconds: number } | undefined
  /** The message is added only while this tick is due, and its schedule moves on with it. */
  readonly tick?: ScheduleTick | undefined
}

export interface ScheduleTick {
  readonly schedule: string
  /** The stored text of the schedule from which the node has made this tick. */
  readonly body: string
  readonly dueMs: number
  /** It is undefined for the last tick. */
  readonly nextMs: number | undefined
}

/** What the statements of the life cycle need to know about the message of a job. */
export interface PostgresJobFacts {
  readonly trace?: string | undefined
  /** The reference to the job that will wait for this one. */
  readonly parent?: string | undefined
  /** Runs with the same value supersede each other. */
  readonly rivals?: string | undefined
  /** The run begins above the limit of its key. Only a stored run has the header for that. */
  readonly isNested?: true | undefined
  /** Set if the job's id comes from an event. `scheduledMs` is then when that event was sent. */
  readonly isOfEvent?: true | undefined
  /** The job was blocked. If it has ended meanwhile, this message must not start it again. */
  readonly isRelease?: true | undefined
  /** Set if the message's fair key is the flow of an event, which is not the key of its job. */
  readonly hasFlow?: true | undefined
  /** The run is cancelled this long after it has entered its queue. */
  readonly timeoutMs?: number | undefined
  /** The job's `SCHEDULED_HEADER`. */
  readonly scheduledMs?: number | undefined
  /** The number of characters before the time of creation in the body, which `wake` renews. */
  readonly timeOffset?: number | undefined
}

export interface PostgresAdded {
  /** The id of the added message, or of the existing message with the same fingerprint or id. */
  readonly id: string
  /** Whether the message was added. It is false if the message already existed. */
  readonly isNew: boolean
  /** Whether the message was sent before with the same repeat key. */
  readonly isRepeated?: boolean
  /**
   * True if nothing was added because another message has the same id, or because the message had
   * to replace another one and found none.
   */
  readonly isTaken?: boolean
  /** True if the message was inserted as delivered to a consumer of this node. */
  readonly isDelivered?: boolean
}

/** A message that was removed because a newer one with the same key replaced it. */
export interface PostgresReplaced {
  /** Whether it was a dead letter. Otherwise it was waiting. */
  readonly wasDead?: boolean
  readonly queue: number
  readonly id: string
}

/** The limits for each key of a fair queue. Null means no limit. */
export interface PostgresKeyLimits {
  readonly inFlight: number | null
  readonly perSecond: number | null
}

export interface PostgresHeldKey {
  readonly key: string
  readonly messages: number
  /** True if the in-flight limit holds the messages back, and false if the rate limit does. */
  readonly isInFlight: boolean
  /** The number of messages held back across all keys. */
  readonly total: number
}

export interface PostgresRequest {
  /** If true, only runs that are being cancelled are fetched, and no rate or key limit applies. */
  readonly onlyCancelling?: boolean
  readonly max: number
  /** The consumer's id, or undefined for the subscribers of this node. */
  readonly consumer: string | undefined
  /** The topic must match one of these patterns. Null allows any topic. */
  readonly topics: readonly string[] | null
  /**
   * Messages older than this are skipped. Null means no limit. All requests for one queue must use
   * the same value.
   */
  readonly lifetimeSeconds: number | null
  /**
   * The maximum delivery rate across all nodes, with deliveries spread evenly. Null means no limit.
   * All requests for one queue must use the same value.
   */
  readonly perSecond: number | null
  /**
   * Set only for a fair queue, whose keys take turns. All requests for one queue must use the same
   * value.
   */
  readonly keyLimits?: PostgresKeyLimits | undefined
}

export interface PostgresTakes {
  /** The messages, in delivery order. */
  readonly messages: readonly PostgresTaken[]
  /** How long until the rate limit may allow more messages. */
  readonly waitSeconds: number
  /** The token of these deliveries. It identifies the fetch, so that they can be given back. */
  readonly token: string
}

export interface PostgresTaken {
  /** The number of deliveries, including this one. */
  readonly attempt: number
  readonly body: string
  /** If the message was inserted as delivered, the time of that statement in Unix seconds. */
  readonly insertedAt?: number
}

/** Identifies the delivery that a consumer acknowledges, fails or otherwise updates. */
export interface PostgresClaim {
  readonly id: string
  /** The consumer, as in {@link PostgresRequest}. */
  readonly consumer: string | undefined
  /** The attempt number. Undefined matches whichever attempt is running. */
  readonly attempt: number | undefined
  /** The token of the delivery. Undefined matches any. */
  readonly token?: string | undefined
  /** Set when a consumer completes a job. It is the job's result as JSON text. */
  readonly result?: string
}

export interface PostgresInFlight {
  readonly id: string
  readonly attempt: number
  readonly isLast: boolean
}

export interface PostgresRemoved {
  /** How long the consumer held the message. */
  readonly ms: number
  /**
   * Whether the message has an order key, in which case other messages may have been waiting for
   * it.
   */
  readonly hasKey: boolean
  /** Set if a job was completed with a result. `ms` is the time since its submission. */
  readonly job?:
    | {
        readonly attempts: number
        readonly progress: readonly string[]
        readonly progressCount: number
        readonly ms: number
        readonly signals: number
      }
    | undefined
}

export interface PostgresFailure {
  readonly reason: string
  readonly detail: string | null
  /** If false, the message is not delivered again. */
  readonly requeue: boolean
  /** The delay before the retry. If undefined, the queue's configured back-off applies. */
  readonly delaySeconds: number | undefined
  /** Whether a job gets one more delivery, because it was told to wait. */
  readonly isPostponed?: boolean
  /** The consumers that held the message. The default is the consumer of the claim. */
  readonly consumers: readonly string[] | undefined
  /** What the handler threw. It is stored if the message is a job. */
  readonly errorJson?: string | undefined
}

export interface PostgresOutcome {
  readonly queue: number
  readonly id: string
  /** Whether the message has become a dead letter. Otherwise it is delivered again. */
  readonly isDead: boolean
  /** Whether the message was deleted instead, because its job had been cancelled. */
  readonly isCancelled: boolean
}

export interface PostgresChanges {
  /** The deliveries that were not acknowledged in time. */
  readonly failed: readonly PostgresOutcome[]
  /** Queues with messages whose delay is over. */
  readonly ready: readonly number[]
}

export interface PostgresWaiting {
  readonly body: string
  readonly attempts: number
  /** When the delay ends, in Unix seconds, or null if the message is not delayed. */
  readonly readyAt: number | null
}

export interface PostgresNote {
  readonly id: string
  readonly consumer: string
  readonly attempt: number
  readonly progress: string
  /** When the progress was reported, in Unix seconds. */
  readonly reportedAt: number
}

export interface PostgresLetter {
  readonly body: string
  readonly reason: string
  readonly detail: string | null
  readonly attempts: number
  /** A JSON list of the consumers that held the message. */
  readonly consumers: string
  /** When the message became a dead letter, in Unix seconds. */
  readonly diedAt: number
}

/** Selects waiting messages for a move. */
export interface PostgresChoice {
  /** The id of the move operation. */
  readonly move: string
  /** Only messages sent up to this time are selected. It is in Unix seconds. */
  readonly sentUntil: number
  /** The ids to select, or undefined for any id. */
  readonly ids: readonly string[] | undefined
  /** The suffix that the ids of the selected messages must have. */
  readonly idEnd: string
}

/** The failure details of a dead letter, without its body. */
export interface PostgresLetterNote extends Pick<PostgresLetter, 'detail' | 'diedAt' | 'reason'> {
  readonly id: string
  /** The time of its death and the number of its row, as JSON. */
  readonly position: string
}

/** The number of messages delivered to one consumer. */
export interface PostgresDeliveryCount {
  readonly queue: number
  /** The consumer's id, or an empty string for the subscribers of the node. */
  readonly consumer: string
  readonly taken: number
  /** Whether the consumer has so far been present for only a few seconds. */
  readonly isBrief?: boolean
}

export interface PostgresService extends PostgresDeliveryCount {
  /** The id of the node that made the deliveries, or an empty string if it is no longer known. */
  readonly node: string
  readonly inFlight: number
}
