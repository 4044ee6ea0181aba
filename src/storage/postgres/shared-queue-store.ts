/** What nodes tell the store of queues that several of them serve, and what it answers. */

/** @param state after the decision before; null: there was none */
export type Decide = (state: string | null) => { readonly choice: string; readonly state: string }

export interface SharedQueueState {
  /** In this database no other queue ever has it, not even one of the same name. */
  readonly number: number
  /** Anywhere. */
  readonly id: string
  readonly name: string
  readonly config: string
  /** The configuration with which the queue was created, or null if it has never changed. */
  readonly firstConfig: string | null
  readonly isPaused: boolean
  /** JSON: guarantees by topic pattern. */
  readonly routes: string
  /** JSON: by topic pattern, how the queue shares it with others. */
  readonly shares: string
  /** JSON: a list of {@link SharedSchedule}. */
  readonly schedules: string
  /** This includes the delayed messages. */
  readonly waiting: number
  readonly delayed: number
  readonly inFlight: number
  readonly dead: number
  /** Unix ms by the clock of the server. */
  readonly nowMs: number
}

export interface SharedSchedule {
  readonly name: string
  /** Unix ms. */
  readonly dueMs: number
  readonly body: string
}

export interface SharedMessage {
  readonly id: string
  readonly topic: string
  /** A safe integer; higher goes first. */
  readonly rank: number
  /** Of the messages of a key one is handed out at a time, in their order; null: it has none. */
  readonly key: string | null
  /** Its lane in a fair queue; absent in other queues. */
  readonly fairKey?: string | undefined
  /** It takes the place of the messages with this key that wait for their first delivery. */
  readonly replaceKey?: string | undefined
  /** Its queue is full: it is added only if there is such a message. */
  readonly mustReplace?: boolean | undefined
  readonly body: string
  readonly delaySeconds: number
  readonly deliveriesMax: number
  /** For a consumer that asked for it, and for subscribers of a node, to acknowledge it. */
  readonly pulledSeconds: number
  readonly pushedSeconds: number
  /** Another message with the same one is refused for so long. */
  readonly fingerprint: { readonly text: string; readonly seconds: number } | undefined
  /** Under which its sender may repeat it for so long. */
  readonly repeatKey?: { readonly text: string; readonly seconds: number } | undefined
}

export interface SharedAdded {
  /** Of the message with that fingerprint or id. */
  readonly id: string
  /** False: that one was there before. */
  readonly isNew: boolean
  /** It was sent before under the same key. */
  readonly isRepeated?: boolean
  /**
   * Nothing was added: another message has its id, or it had to replace a message and found none.
   */
  readonly isTaken?: boolean
}

/** A message that was removed for a newer one with its key. */
export interface SharedReplaced {
  /** Whether it was a dead letter. Otherwise it was waiting. */
  readonly wasDead?: boolean
  readonly queue: number
  readonly id: string
}

/** For each key of a fair queue; null: no such limit. */
export interface SharedKeyLimits {
  readonly inFlight: number | null
  readonly perSecond: number | null
}

export interface SharedHeldKey {
  readonly key: string
  readonly messages: number
  /** False: the rate holds them. */
  readonly isInFlight: boolean
  /** Messages of all keys that are held. */
  readonly total: number
}

export interface SharedRequest {
  readonly max: number
  /** Undefined: subscribers of this node. */
  readonly consumer: string | undefined
  /** Patterns, one of which the topic matches; null: any topic. */
  readonly topics: readonly string[] | null
  /** Older ones are passed over; null: none is too old. The same for all requests of a queue. */
  readonly lifetimeSeconds: number | null
  /**
   * So many messages, spread evenly, however many nodes take them; null: any number. The same for
   * all requests of a queue.
   */
  readonly perSecond: number | null
  /** Of a queue whose keys take turns. The same for all requests of a queue. */
  readonly keyLimits?: SharedKeyLimits | undefined
}

export interface SharedTakes {
  /** In the order of delivery. */
  readonly messages: readonly SharedTaken[]
  /** Until there may be more, because of the rate. */
  readonly waitSeconds: number
}

export interface SharedTaken {
  /** Deliveries, this one included. */
  readonly attempt: number
  readonly body: string
}

/** Who says something of a message. */
export interface Claim {
  readonly id: string
  /** As of {@link SharedRequest}. */
  readonly consumer: string | undefined
  /** Undefined: whichever runs. */
  readonly attempt: number | undefined
  /** Set when a consumer completes a job. It is the job's result as JSON text. */
  readonly result?: string
}

export interface SharedHeld {
  readonly id: string
  readonly attempt: number
  readonly isLast: boolean
}

export interface SharedRemoved {
  /** For how long its consumer had it. */
  readonly ms: number
  /** Others of its key may have waited for it. */
  readonly hasKey: boolean
  /** If a job was completed with a result, its progress as a JSON list of strings. */
  readonly progress?: string | null
  /** These two count only if `progress` is a string. */
  readonly progressCount?: number
  readonly attempts?: number
}

export interface SharedFailure {
  readonly reason: string
  readonly detail: string | null
  /** False: it is not delivered again. */
  readonly requeue: boolean
  /** Undefined: as the queue is configured. */
  readonly delaySeconds: number | undefined
  /** Who had it; undefined: the consumer. */
  readonly consumers: readonly string[] | undefined
}

export interface SharedOutcome {
  readonly queue: number
  readonly id: string
  /** It has become a dead letter; otherwise it is delivered again. */
  readonly isDead: boolean
  /** Its job had been cancelled, so the message was deleted instead. */
  readonly isCancelled: boolean
}

export interface SharedChanges {
  /** Deliveries that nobody acknowledged. */
  readonly failed: readonly SharedOutcome[]
  /** Queues with messages whose delay is over. */
  readonly ready: readonly number[]
}

export interface SharedWaiting {
  readonly body: string
  readonly attempts: number
  /** Unix seconds; null: it is not delayed. */
  readonly readyAt: number | null
}

export interface SharedNote {
  readonly id: string
  readonly consumer: string
  readonly attempt: number
  readonly progress: string
  /** Unix seconds. */
  readonly reportedAt: number
}

export interface SharedLetter {
  readonly body: string
  readonly reason: string
  readonly detail: string | null
  readonly attempts: number
  /** JSON: a list. */
  readonly consumers: string
  /** Unix seconds. */
  readonly diedAt: number
}

/** Messages that wait. */
export interface SharedChoice {
  /** Id of the order that moves them. */
  readonly move: string
  /** Unix seconds. */
  readonly sentUntil: number
  /** Undefined: any. */
  readonly ids: readonly string[] | undefined
  /** How their ids end. */
  readonly idEnd: string
}

/** Of a dead letter. */
export interface SharedLetterNote extends Pick<SharedLetter, 'detail' | 'diedAt' | 'reason'> {
  readonly id: string
}

/** What a consumer got. */
export interface SharedDeliveries {
  readonly queue: number
  /** Empty: subscribers of the node. */
  readonly consumer: string
  readonly taken: number
}

export interface SharedService extends SharedDeliveries {
  /** Id of the node that delivered; empty: it is not known any more. */
  readonly node: string
  readonly inFlight: number
}
