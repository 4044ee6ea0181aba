/** Adds the admitted messages of a queue to PostgreSQL, which recognises repeats and duplicates. */

import { storableText } from '../../../../core/storage/index.ts'
import {
  encodeJson,
  errorLine,
  ownerOfJob,
  type QueueRefusal,
  queueRefusal,
} from '../../../../core/wire/index.ts'
import type { PostgresJobFacts, PostgresMessage } from '../../../storage/index.ts'
import {
  type ConcreteQueueOptions,
  EncryptionError,
  type QueueMessage,
  type QueueMessageGuarantee,
  type QueueSendOptions,
  type QueueSendResult,
  RUN_NESTED_HEADER,
  RUN_REPLACES_HEADER,
  tagsIn,
} from '../../../wire/index.ts'
import { sendOptions } from '../../front/config.ts'
import { fingerprintOf } from '../../front/deduplication.ts'
import { isEncrypted, keyIdOf, withId } from '../../front/encryption/encrypted-content.ts'
import { encryptSend } from '../../front/encryption/encrypted-sends.ts'
import { SharedQueueError } from '../../front/errors.ts'
import { REPEAT_WINDOW_MS } from '../../front/idempotent-sends.ts'
import type { Admitted, Intake, LookedUp, Send } from '../../front/intake.ts'
import { timeoutMsOf, traceIdOf } from '../../front/jobs/job-parts.ts'
import { isJob } from '../../front/jobs/job-store.ts'
import { isFair, orderKeyIn } from '../../front/key-options.ts'
import { headStart, storedText } from '../../front/message-format.ts'
import type { SentMessage } from '../../front/message-operations.ts'
import type { PreparedSend, SharedView } from '../../front/queue.ts'
import { dependsOnKey, dependsOnLine, fairKeyIn, roomRefusal } from '../../front/room.ts'
import { type SlotClaim, type SlotLine, slotClaimOf, slotNeedOf } from '../../front/slot-claim.ts'
import { scheduledMsOf } from '../../front/ticks.ts'
import { eventMsOf } from '../../front/tombstones.ts'
import type { PostgresDeliveries } from './postgres-deliveries.ts'
import type { PostgresRows } from './postgres-rows.ts'
import { parentOf } from './postgres-tombstones.ts'
import { PUSH_GRACE_SECONDS } from './pushed-messages.ts'

export class PostgresIntake implements Intake {
  readonly recognisesSends = true
  readonly #rows: PostgresRows
  readonly #deliveries: Pick<PostgresDeliveries, 'mayDeliverOnInsert'>
  #repeats = 0

  constructor(rows: PostgresRows, deliveries: Pick<PostgresDeliveries, 'mayDeliverOnInsert'>) {
    this.#rows = rows
    this.#deliveries = deliveries
  }

  get waiting(): number {
    return this.#rows.counts.waiting
  }

  get held(): number {
    return this.#rows.counts.held
  }

  /**
   * The number of repeated sends since the latest poll. Another node may have just added those
   * messages, so they count when publications are distributed by load, but they do not count
   * against a limit.
   */
  get repeats(): number {
    return this.#repeats
  }

  polled(): void {
    this.#repeats = 0
  }

  waitingOf(): undefined {
    return undefined
  }

  mayReplace(): boolean {
    return true
  }

  freeId(asked: string | undefined): string {
    return asked ?? this.#rows.state.env.random.ulid()
  }

  checkGuarantee(guarantee: QueueMessageGuarantee): void {
    checkPostgresGuarantee(this.#rows.state.name, guarantee)
  }

  async lookUp(sends: readonly Send[]): Promise<readonly LookedUp[]> {
    const { number, state, store } = this.#rows
    const texts = sends.flatMap(({ fingerprint, repeatKey }) => [
      fingerprint,
      repeatKey && repeatText(repeatKey),
    ])
    const [known, waiting] = await Promise.all([
      store.knownSends(
        number,
        texts.filter((text) => text !== undefined),
      ),
      isFair(state.config)
        ? this.#countByKey(sends.map(({ options }) => fairKeyIn(options)))
        : undefined,
    ])
    // Held runs are counted last, so that one which begins meanwhile does not count twice.
    const lines = await this.#linesOf(sends.flatMap(({ claim }) => claim ?? []))
    return sends.map(({ claim, fingerprint, options, repeatKey }) => {
      const repeated = repeatKey === undefined ? undefined : known.get(repeatText(repeatKey))
      const id = repeated ?? (fingerprint === undefined ? undefined : known.get(fingerprint))
      return {
        earlier: id === undefined ? undefined : { id, isRepeated: repeated !== undefined },
        waitingOfKey: waiting?.get(fairKeyIn(options)),
        line: claim && lines.shift(),
      }
    })
  }

  async add(admitted: Admitted): Promise<QueueSendResult> {
    const { state } = this.#rows
    state.arrivals.begin(admitted)
    try {
      return await this.#insert(admitted)
    } catch (error) {
      state.arrivals.end(admitted)
      this.#rows.recentJobs.notAdded(admitted.message.message_id)
      return state.refused(
        admitted.message.message_id,
        queueRefusal('storage_failed', errorLine(error)),
      )
    }
  }

  addAll(admitted: readonly Admitted[]): Promise<readonly QueueSendResult[]> {
    return Promise.all(admitted.map((one) => this.add(one)))
  }

  /** @param firstId The id that a refusal reports, also after a try under another id. */
  async #insert(
    admitted: Admitted,
    firstId = admitted.message.message_id,
  ): Promise<QueueSendResult> {
    const { number, recentJobs, state, store, wakeUps } = this.#rows
    const { message, noRoom } = admitted
    const { message_id: id } = message
    if (isJob(message)) recentJobs.adding(id)
    this.#rows.slots.adding(message)
    const row = this.#rowOf(admitted)
    const offer = this.#asOffer(row, message)
    // A repeat key other than the id belongs to a job that has been in the queue before.
    const isOffered =
      offer !== undefined &&
      this.#deliveries.mayDeliverOnInsert &&
      (admitted.repeatKey ?? id) === id &&
      store.mayOffer(number, offer)
    const adding = store.add(number, isOffered ? offer : row, isOffered)
    // A waiting consumer fetches now, and so takes the message along.
    if (isOffered) wakeUps.wakeThisNode('added')
    const added = await adding
    if (!added.isNew) recentJobs.notAdded(id)
    // The id is already in use, so retry with a new one. A full queue gives the same answer if
    // there is nothing to replace, so there only an id of the sender is worth another try.
    if (added.isTaken === true && (noRoom === undefined || id === admitted.repeatKey))
      return this.#insert(
        { ...admitted, message: withId(message, state.env.random.ulid()) },
        firstId,
      )
    state.arrivals.end(admitted)
    if (added.isTaken === true && noRoom !== undefined) return state.refused(firstId, noRoom)
    if (added.isNew) return this.#accept(admitted, added)
    if (added.isRepeated !== true) return state.refused(id, queueRefusal('duplicate_message'))
    this.#repeats++
    return state.repeated(added.id)
  }

  #accept(
    { message }: Admitted,
    added: { readonly isDelivered?: boolean | undefined },
  ): QueueSendResult {
    const { counts, state, wakeUps } = this.#rows
    counts.add(slotNeedOf(state.config, message.options) === 'held' ? 'held' : 'waiting', 1)
    const result = state.accepted(message)
    const { delay_seconds: delay, replace_key: replaceKey } = message.options
    if (delay === 0 && added.isDelivered !== true)
      wakeUps.wakeAllNodes(replaceKey === undefined ? 'added' : 'any')
    return result
  }

  /** Returns undefined if the message has to wait for a slot, or for the turn of its flow. */
  #asOffer(row: PostgresMessage, { options }: QueueMessage): PostgresMessage | undefined {
    const { config } = this.#rows.state
    if (row.fairKey === undefined) return row
    if (isFair(config)) return slotNeedOf(config, options) === 'none' ? row : undefined
    // An event needs no flow if it is delivered on insert. Behind a backlog, it has a priority.
    return row.rank === 0 ? { ...row, fairKey: undefined } : undefined
  }

  /** See {@link SharedView.waitingOfKey}. */
  async waitingOfKey(given: QueueSendOptions): Promise<number | undefined> {
    const { config, defaults, name } = this.#rows.state
    const options = sendOptions(name, given, defaults)
    if (!dependsOnKey(config, options, this.#waitingBefore(options))) return undefined
    const key = fairKeyIn(options)
    // No message can have such a key, and `prepare` refuses it.
    if (key.includes('\0')) return undefined
    return (await this.#countByKey([key])).get(key)
  }

  /** See {@link SharedView.slotLine}. */
  async slotLine(given: QueueSendOptions, id: string | undefined): Promise<SlotLine | undefined> {
    const { config, defaults, name } = this.#rows.state
    const claim = slotClaimOf(config, sendOptions(name, given, defaults), id)
    if (claim === undefined || !dependsOnLine(config, this.waiting + this.held)) return undefined
    return (await this.#linesOf([claim]))[0]
  }

  /** See {@link SharedView.prepare}. */
  prepare(
    ...[topic, value, given, asked, waitingOfKey, line]: Parameters<SharedView['prepare']>
  ): PreparedSend {
    const { state } = this.#rows
    const { deduplication_window_seconds: windowSeconds, enable_deduplication } = state.config
    const all = sendOptions(state.name, given, state.defaults)
    const content = enable_deduplication ? fingerprintOf(topic, value, all.headers) : undefined
    const send = encryptSend(state, {
      fingerprint: content,
      id: asked,
      options: all,
      payload: value,
    })
    if (send instanceof EncryptionError) return { problem: errorLine(send), code: 'storage_failed' }
    const { fingerprint: text, options, payload } = send
    const refusal =
      state.contentRefusal({ topic, payload, options }) ??
      unstorableRefusal(topic, options) ??
      roomRefusal(state.config, options, this.#waitingBefore(options), waitingOfKey, line)
    if (refusal !== undefined) {
      state.tally.refused(refusal)
      return { problem: refusal.text, code: refusal.code }
    }
    const message = state.createMessage(
      this.freeId(send.id),
      topic,
      payload,
      'at_least_once',
      options,
    )
    const fingerprint = text === undefined ? undefined : { text, forMs: windowSeconds * 1000 }
    if (isEncrypted(message)) state.cipher.remember(message.message_id, keyIdOf(message))
    this.#rows.slots.adding(message)
    if (options.delay_seconds === 0)
      this.#rows.store.commits.add(this.#rows.number, message.message_id)
    const row = this.#rowOf({ message, fingerprint, repeatKey: asked })
    return { row: encodeJson({ ...row, isJob: isJob(message) }) }
  }

  /**
   * Returns the row for a dead letter that comes from another queue.
   * @throws {QueueOptionError} If the message's options are invalid.
   * @throws {SharedQueueError} If this queue keeps no dead letters.
   */
  letterRow({ guarantee, id, options, payload, topic }: SentMessage): PostgresMessage {
    const { state } = this.#rows
    if (!state.config.enable_dead_letter_queue)
      throw new SharedQueueError(`queue ${state.name} keeps no dead letters`)
    const all = sendOptions(state.name, options, state.defaults)
    return this.#rowOf({ message: state.createMessage(id, topic, payload, guarantee, all) })
  }

  /**
   * Counts the waiting messages of each fair key. Without a per-key limit, it only matters whether
   * a key has any.
   */
  #countByKey(keys: readonly string[]): Promise<ReadonlyMap<string, number>> {
    const { number, state, store } = this.#rows
    return store.waitingByKey(number, [...new Set(keys)], state.config.max_size_per_key ?? 1)
  }

  #linesOf(claims: readonly SlotClaim[]): Promise<SlotLine[]> {
    const { number, state, store } = this.#rows
    const runs = claims.map(({ fairKey, id, replaces }) => ({
      fairKey,
      rivals: rivalsOf(id, replaces),
    }))
    return store.jobs.slots.linesOf(number, runs, state.config.max_size_per_key ?? 1)
  }

  #waitingBefore(options: ConcreteQueueOptions): number {
    return this.waiting + (slotClaimOf(this.#rows.state.config, options) ? this.held : 0)
  }

  #rowOf({
    fingerprint,
    isRelease,
    message,
    mustReplace = false,
    repeatKey,
    tick,
  }: Pick<Admitted, 'message'> & Partial<Admitted>): PostgresMessage {
    const { state } = this.#rows
    const { message_id: id, options, topic } = message
    const flow = state.flowOf(message)
    return {
      id,
      topic,
      rank: options.priority,
      key: orderKeyIn(options) ?? null,
      fairKey: isFair(state.config) ? fairKeyIn(options) : flow,
      replaceKey: options.replace_key,
      mustReplace,
      tick,
      body: storedText(message, state.storedDefaults),
      jobFacts: isJob(message)
        ? {
            ...jobFactsOf(message),
            isRelease: isRelease || undefined,
            hasFlow: flow !== undefined || undefined,
          }
        : undefined,
      tags: tagsIn(options.headers),
      priority: options.priority,
      maxRetries: options.max_retries,
      delaySeconds: options.delay_seconds,
      deliveriesMax: state.deliveriesMax(message),
      pulledSeconds: options.visibility_timeout_seconds,
      pushedSeconds: options.acknowledgment_timeout_seconds + PUSH_GRACE_SECONDS,
      fingerprint: fingerprint && { text: fingerprint.text, seconds: fingerprint.forMs / 1000 },
      repeatKey:
        repeatKey === undefined
          ? undefined
          : { text: repeatText(repeatKey), seconds: REPEAT_WINDOW_MS / 1000 },
    }
  }
}

/**
 * Adds a prefix, because repeat keys share a table with fingerprints. A fingerprint never contains
 * a space.
 */
function repeatText(repeatKey: string): string {
  return `id ${repeatKey}`
}

/**
 * @throws {SharedQueueError} If the guarantee is `broadcast` or `quorum`, which queues in
 *   PostgreSQL do not support.
 */
export function checkPostgresGuarantee(queue: string, guarantee: QueueMessageGuarantee): void {
  if (guarantee !== 'broadcast' && guarantee !== 'quorum') return
  throw new SharedQueueError(
    `queue ${queue} is kept in PostgreSQL, which does not support ${guarantee} delivery, because a node does not know the subscribers of other nodes. Send with at_least_once, or keep the queue on a node with persistence mode sqlite`,
  )
}

/** An index holds the replace key, so its size is bounded. */
const REPLACES_CHARACTERS_MAX = 2_300

/** PostgreSQL keeps some facts of a job in columns. A client states them in the job's headers. */
function jobFactsOf(message: QueueMessage): PostgresJobFacts {
  const { message_id: id, options } = message
  const beforeTime = headStart(message)
  return {
    trace: traceIdOf(options) ?? undefined,
    parent: parentOf(options),
    rivals: rivalsOf(id, options.headers[RUN_REPLACES_HEADER]),
    timeoutMs: timeoutMsOf(options),
    scheduledMs: scheduledMsOf(options),
    isOfEvent: eventMsOf(options) !== undefined || undefined,
    // How the database counts other characters depends on its encoding.
    timeOffset: /^[ -~]*$/.test(beforeTime) ? beforeTime.length : undefined,
    isNested: RUN_NESTED_HEADER in options.headers || undefined,
  }
}

/** Returns the replace key of a run together with its owner, encoded as in its id. */
function rivalsOf(id: string, replaces: string | undefined): string | undefined {
  if (!replaces) return undefined
  const key = storableText(replaces.slice(0, REPLACES_CHARACTERS_MAX).toWellFormed())
  return `${key} ${encodeURIComponent(ownerOfJob(id)?.id ?? '')}`
}

/**
 * Refuses a message with U+0000 in a text that has a column of its own. PostgreSQL would answer
 * with an error, which aborts the application's transaction. The payload and the headers are stored
 * as JSON, which escapes the character.
 */
function unstorableRefusal(topic: string, options: ConcreteQueueOptions): QueueRefusal | undefined {
  const columns = {
    topic,
    'order key': options.order_key,
    'fair key': options.fair_key,
    'replace key': options.replace_key,
  }
  const [name] = Object.entries(columns).find(([, text]) => text?.includes('\0')) ?? []
  if (name === undefined) return undefined
  return queueRefusal(
    'storage_failed',
    `The ${name} of the message contains U+0000, which PostgreSQL cannot store: remove that character`,
  )
}
