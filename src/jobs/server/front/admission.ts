/**
 * Decides whether a queue accepts a message. The checks are the same for every storage, and the
 * first one that applies determines the result:
 *
 * 1. A repeat of an accepted id succeeds, and adds nothing.
 * 2. The queue is closed.
 * 3. The content is a duplicate.
 * 4. The message was erased, has a key that the queue does not support, or is too large.
 * 5. The queue, or the message's key in it, is full. Runs that wait for a slot count only against
 *    other such runs, because the runs that have their slots must be able to resume. A queue
 *    without storage is also full for new work while its dead letters are at their limit.
 * 6. The message is `fire_and_forget`, and the queue is paused.
 *
 * Most sends are decided immediately. Near a limit, the result can depend on messages that are
 * still being stored, or on data that only the storage has. Such a send waits, and later sends wait
 * behind it, so a burst gets the same results as the same sends made one after another.
 */
import { isThenable, loggedError } from '../../../core/base/index.ts'
import {
  errorLine,
  type QueueRefusal,
  queueRefusal,
  type RawJson,
} from '../../../core/wire/index.ts'
import type { QueueMessage, QueueSendResult } from '../../wire/index.ts'
import { EncryptionError } from '../../wire/index.ts'
import { andThen } from './and-then.ts'
import { fingerprintOf } from './deduplication.ts'
import { isEncrypted, withId } from './encryption/encrypted-content.ts'
import { encryptSend, linesOf } from './encryption/encrypted-sends.ts'
import { OrderedLines } from './encryption/ordered-lines.ts'
import type { Admitted, Intake, LookedUp, MaybePromise, OutgoingMessage, Send } from './intake.ts'
import { isJob } from './jobs/job-store.ts'
import { rawOf } from './message-format.ts'
import type { QueueState } from './queue-state.ts'
import { dependsOnKey, dependsOnLine, fairKeyIn, roomRefusal } from './room.ts'
import { sendResult } from './send-result.ts'
import { slotClaimOf } from './slot-claim.ts'

type Answer = MaybePromise<QueueSendResult>

/** Runs a function, and stores the messages that it adds in one transaction. */
type Together = <T>(start: () => T) => T

/** One send, or several that are decided at the same moment. */
interface WaitingSends {
  readonly sends: readonly Send[]
  readonly together?: Together
  readonly answer: (answers: Answer[]) => void
}

/**
 * How long waiting sends wait for messages that are being stored. An application's open transaction
 * can block such a message indefinitely.
 */
const ARRIVALS_TIMEOUT_MS = 1_000
const LOOKED_UP_AT_ONCE = 1_000
const NOTHING_FOUND: LookedUp = {}

export class Admission {
  readonly #state: QueueState
  readonly #intake: Intake
  /** The sends that could not be decided at once, oldest first. */
  readonly #waitingSends: WaitingSends[] = []
  readonly #order = new OrderedLines()

  constructor(state: QueueState, intake: Intake) {
    this.#state = state
    this.#intake = intake
  }

  /**
   * Validates the options of a message, and fills in the queue's defaults.
   * @throws {QueueOptionError} If an option is invalid.
   * @throws {SharedQueueError} If the queue is in PostgreSQL and does not support the guarantee.
   */
  prepare(message: OutgoingMessage): Send {
    const { guarantee = 'at_least_once', id, options: given, repeatKey = id, topic } = message
    const payload = rawOf(message.payload)
    const { config } = this.#state
    this.#intake.checkGuarantee?.(guarantee)
    const options = this.#state.optionsOf(given)
    const fingerprint = config.enable_deduplication
      ? fingerprintOf(topic, payload, options.headers)
      : undefined
    const wanted = slotClaimOf(config, options, id)
    const claim = wanted && this.#intake.slots?.hasSlot(wanted.id) ? undefined : wanted
    const isRelease = message.isRelease === true
    const { tick } = message
    return {
      topic,
      payload,
      guarantee,
      options,
      id,
      repeatKey,
      isRelease,
      fingerprint,
      claim,
      tick,
    }
  }

  send(send: Send): Answer {
    const { cipher } = this.#state
    if (!cipher.isInUse && !isEncrypted(send)) return this.#send(send)
    const encrypted = this.#encrypted(send)
    const lines = this.#order.isEmpty && !isThenable(encrypted) ? [] : linesOf(cipher, send)
    return this.#order.pass(lines, encrypted, (ready) =>
      ready instanceof EncryptionError ? this.#refuseWithoutKey(send, ready) : this.#send(ready),
    )
  }

  /**
   * Sends messages in one transaction. If one has to wait, all do. If one is refused, all
   * are.
   */
  async sendTogether(sends: readonly Send[], together: Together): Promise<QueueSendResult[]> {
    const { cipher } = this.#state
    const all = sends.map((one) =>
      cipher.isInUse || isEncrypted(one) ? this.#encrypted(one) : one,
    )
    const mustWait = all.some(isThenable)
    const lines =
      this.#order.isEmpty && !mustWait ? [] : sends.flatMap((one) => linesOf(cipher, one))
    const encrypted = mustWait ? Promise.all(all) : (all as (Send | EncryptionError)[])
    const answers = await this.#order.pass(lines, encrypted, (given): MaybePromise<Answer[]> => {
      const error = given.find((one) => one instanceof EncryptionError)
      if (error !== undefined) return sends.map((send) => this.#refuseWithoutKey(send, error))
      const ready = given as Send[]
      return ready.some((send) => this.#mustWait(send))
        ? new Promise((answer) => this.#wait({ sends: ready, together, answer }))
        : this.#decideAll({ sends: ready, together }, [])
    })
    return Promise.all(answers)
  }

  #encrypted(send: Send): MaybePromise<Send | EncryptionError> {
    return this.#state.cipher.withKeys(() => encryptSend(this.#state, send))
  }

  /** Senders treat this refusal as temporary, so a run that starts a child waits for the key. */
  #refuseWithoutKey(send: Send, error: EncryptionError): QueueSendResult {
    // Any sender can mark a message as encrypted, which is no fault of this node.
    if (!isEncrypted(send) || 'due_at' in send.options.headers)
      this.#state.cipher.faults.noteRefused(error, send.id ?? 'a new message')
    return this.#refuse(send, queueRefusal('storage_failed', errorLine(error)))
  }

  #send(send: Send): Answer {
    if (!this.#mustWait(send)) return this.#decide(send, NOTHING_FOUND)
    return new Promise((resolve) =>
      this.#wait({ sends: [send], answer: ([answer]) => resolve(answer as Answer) }),
    )
  }

  /** Returns why a send would be refused for its content or for lack of room. It stores nothing. */
  async refusalOf(send: Send): Promise<QueueRefusal | undefined> {
    const [found = NOTHING_FOUND] = this.#needsLookUp(send) ? await this.#intake.lookUp([send]) : []
    return (
      this.#state.tombstones.refusalOf(send.id, send.options) ??
      this.#state.contentRefusal(send) ??
      this.#roomRefusal(send, found)
    )
  }

  /** Sends messages that have nothing but a payload. If all fit, they are added together. */
  sendAll(payloads: readonly RawJson[]): MaybePromise<readonly QueueSendResult[]> {
    const { arrivals, config, isClosed, name } = this.#state
    const sends = payloads.map((payload) => this.prepare({ topic: name, payload }))
    const allFit =
      !isClosed &&
      !this.#state.cipher.isInUse &&
      !config.enable_deduplication &&
      (config.max_size_per_key ?? null) === null &&
      this.#waitingSends.length === 0 &&
      this.#state.newWorkRefusal === undefined &&
      this.#intake.waiting + arrivals.size + sends.length <= config.max_size &&
      sends.every((send) => this.#state.contentRefusal(send) === undefined)
    if (allFit) return this.#intake.addAll(sends.map((send) => this.#admitted(send, undefined)))
    const answers = sends.map((send) => this.send(send))
    return answers.some(isThenable) ? Promise.all(answers) : (answers as QueueSendResult[])
  }

  #decideAll({ sends, together }: Omit<WaitingSends, 'answer'>, found: LookedUp[]): Answer[] {
    const decide = () => sends.map((send, at) => this.#decide(send, found[at] ?? NOTHING_FOUND))
    if (together === undefined) return decide()
    const refusal = this.#groupRefusal(sends, found)
    return refusal ? sends.map((send) => this.#refuse(send, refusal)) : together(decide)
  }

  /** Returns why one of these sends would be refused if those before it were accepted. */
  #groupRefusal(sends: readonly Send[], found: LookedUp[]): QueueRefusal | undefined {
    const earlier = new Set<string | Send>()
    for (const [at, send] of sends.entries()) {
      const facts = found[at] ?? NOTHING_FOUND
      const key = send.repeatKey ?? send
      if (facts.earlier?.isRepeated === true || this.#isRepeat(send) || earlier.has(key)) continue
      const refusal = this.#newRefusal(send, facts) ?? this.#roomRefusal(send, facts, earlier.size)
      if (refusal !== undefined) return refusal
      earlier.add(key)
    }
    return undefined
  }

  #isRepeat({ isRelease, repeatKey }: Send): boolean {
    const { sends } = this.#state
    return repeatKey !== undefined && (isRelease ? sends.hasOwn(repeatKey) : sends.has(repeatKey))
  }

  /** Returns why a send that is no repeat is refused, however much room the queue has. */
  #newRefusal(send: Send, found: LookedUp): QueueRefusal | undefined {
    const { deduplication, isClosed } = this.#state
    const { fingerprint, isRelease } = send
    if (isClosed) return queueRefusal('queue_closed')
    if (
      found.earlier !== undefined ||
      (fingerprint !== undefined && deduplication.isDuplicate(fingerprint))
    )
      return queueRefusal('duplicate_message')
    return (
      this.#state.tombstones.refusalOf(send.id, send.options, { isRelease }) ??
      this.#state.contentRefusal(send)
    )
  }

  #decide(send: Send, found: LookedUp): Answer {
    const { gate } = this.#state
    if (found.earlier?.isRepeated === true) return this.#state.repeated(found.earlier.id)
    if (this.#isRepeat(send)) return this.#repeat(send, send.repeatKey as string)
    const refusal = this.#newRefusal(send, found)
    if (refusal !== undefined) return this.#refuse(send, refusal)
    const noRoom = this.#roomRefusal(send, found)
    if (noRoom !== undefined && !this.#mayReplace(send)) return this.#refuse(send, noRoom)
    const isStored = send.guarantee !== 'fire_and_forget'
    if (!isStored && gate.is('paused')) return this.#refuse(send, queueRefusal('queue_paused'))

    const admitted = this.#admitted(send, noRoom)
    const answer = isStored
      ? this.#intake.add(admitted)
      : deliverAtOnce(this.#state, admitted.message)
    return isStored && this.#intake.recognisesSends ? answer : this.#remember(admitted, answer)
  }

  #admitted(send: Send, noRoom: QueueRefusal | undefined): Admitted {
    const { fingerprint: text, guarantee, options, payload, repeatKey, topic } = send
    const id = this.#intake.freeId(send.id)
    const forMs = this.#state.config.deduplication_window_seconds * 1000
    return {
      message: withId(
        this.#state.createMessage(send.id ?? id, topic, payload, guarantee, options),
        id,
      ),
      fingerprint: text === undefined ? undefined : { text, forMs },
      repeatKey,
      replaceKey: options.replace_key,
      isRelease: send.isRelease,
      tick: send.tick,
      mustReplace: noRoom !== undefined,
      noRoom,
    }
  }

  /** Remembers the id and the content of a message, unless it is refused after all. */
  #remember({ fingerprint, message, repeatKey }: Admitted, answer: Answer): Answer {
    const { deduplication, sends } = this.#state
    let final = answer
    if (fingerprint !== undefined) {
      deduplication.accepted(fingerprint.text, fingerprint.forMs, message.message_id)
      final = andThen(answer, (result) => {
        if (!result.success) deduplication.refused(fingerprint.text)
        return result
      })
    }
    return repeatKey === undefined ? final : sends.remember(repeatKey, final)
  }

  /**
   * Handles a repeated send. If the original message is still being stored, the repeat waits for
   * its result.
   */
  #repeat(send: Send, repeatKey: string): Answer {
    const repeated = () => this.#state.repeated(this.#idOf(send))
    const first = this.#state.sends.arriving(repeatKey)
    return first?.then((answer) => (answer.success ? repeated() : answer)) ?? repeated()
  }

  #refuse(send: Send, refusal: QueueRefusal): QueueSendResult {
    return this.#state.refused(this.#idOf(send), refusal)
  }

  #idOf({ id }: Send): string {
    return id ?? this.#state.env.random.ulid()
  }

  /** @param ahead Further messages that count as waiting, and as having the same key. */
  #roomRefusal(send: Send, found: LookedUp, ahead = 0): QueueRefusal | undefined {
    const { config } = this.#state
    const { claim, id = '', options } = send
    const waiting = this.#waitingBefore(send) + ahead
    const ofKey = dependsOnKey(config, options, waiting)
      ? this.#waitingOf(fairKeyIn(options), found)
      : undefined
    const line = claim && (found.line ?? this.#intake.slots?.lineOf(claim))
    const refusal =
      (send.isRelease ? undefined : this.#state.newWorkRefusal) ??
      roomRefusal(config, options, waiting, ofKey === undefined ? ofKey : ofKey + ahead, line)
    return refusal && isJob(send) && this.#intake.slots?.isCancelling(id) ? undefined : refusal
  }

  #waitingBefore({ claim }: Send): number {
    return this.#intake.waiting + this.#state.arrivals.size + (claim ? this.#intake.held : 0)
  }

  #waitingOf(key: string, found: LookedUp): number | undefined {
    const stored = found.waitingOfKey ?? this.#intake.waitingOf(key)
    return stored === undefined ? undefined : stored + this.#state.arrivals.sizeOf(key)
  }

  #mayReplace({ guarantee, options: { replace_key: key } }: Send): boolean {
    return key !== undefined && guarantee !== 'fire_and_forget' && this.#intake.mayReplace(key)
  }

  // --- waiting sends ---

  #mustWait(send: Send): boolean {
    return (
      this.#waitingSends.length > 0 ||
      this.#needsLookUp(send) ||
      this.#dependsOnArrivals(send, NOTHING_FOUND)
    )
  }

  #wait(waiting: WaitingSends): void {
    if (this.#waitingSends.push(waiting) === 1) void this.#decideWaitingSends()
  }

  /** Whether the result of a send depends on data that only the storage has. */
  #needsLookUp(send: Send): boolean {
    const { config, isClosed } = this.#state
    const { claim, options } = send
    if (isClosed) return false
    const waiting = this.#waitingBefore(send)
    if (claim && this.#intake.slots === undefined && dependsOnLine(config, waiting)) return true
    if (
      dependsOnKey(config, options, waiting) &&
      this.#intake.waitingOf(fairKeyIn(options)) === undefined
    )
      return true
    return this.#intake.recognisesSends && this.#isNeverOffered(send, NOTHING_FOUND)
  }

  /**
   * Whether a send could be a repeat or a duplicate, but would be decided without reaching the
   * storage, which is what detects those.
   */
  #isNeverOffered(send: Send, found: LookedUp): boolean {
    if (send.repeatKey === undefined && send.fingerprint === undefined) return false
    return (
      send.guarantee === 'fire_and_forget' ||
      found.earlier?.isRepeated === false ||
      (send.fingerprint !== undefined && this.#state.deduplication.isDuplicate(send.fingerprint)) ||
      this.#roomRefusal(send, found) !== undefined ||
      this.#state.contentRefusal(send) !== undefined
    )
  }

  /**
   * Whether the result of a send can change once the messages that are being stored are confirmed
   * or refused. Any of them may turn out to be a duplicate, to replace a message, or to have the
   * same id as this one.
   */
  #dependsOnArrivals(send: Send, found: LookedUp): boolean {
    const { arrivals, isClosed } = this.#state
    if (arrivals.isIdle || isClosed) return false
    if (arrivals.hasConditional && (send.repeatKey ?? send.fingerprint) !== undefined) return true
    if (this.#roomRefusal(send, found) !== undefined) return true
    return this.#intake.recognisesSends && this.#isNeverOffered(send, found)
  }

  /**
   * Decides the waiting sends in rounds. Each round queries the storage once. This method never
   * rejects.
   */
  async #decideWaitingSends(): Promise<void> {
    while (this.#waitingSends.length > 0) {
      const mayWait = await this.#state.arrivals.idle(ARRIVALS_TIMEOUT_MS)
      const round = this.#waitingSends.slice(0, LOOKED_UP_AT_ONCE)
      let decided = 0
      try {
        const all = round.flatMap(({ sends }) => sends)
        const found = this.#state.isClosed ? [] : [...(await this.#intake.lookUp(all))]
        for (const waiting of round) {
          const facts = found.splice(0, waiting.sends.length)
          const depends = (send: Send, at: number) =>
            this.#dependsOnArrivals(send, facts[at] ?? NOTHING_FOUND)
          if (decided > 0 && mayWait && waiting.sends.some(depends)) break
          waiting.answer(this.#decideAll(waiting, facts))
          decided++
        }
      } catch (error) {
        const refusal = queueRefusal('storage_failed', errorLine(error))
        for (const { answer, sends } of round.slice(decided))
          answer(sends.map((send) => this.#refuse(send, refusal)))
        decided = round.length
      }
      this.#waitingSends.splice(0, decided)
    }
  }
}

/**
 * Delivers a `fire_and_forget` message. Such messages are not stored, so only the current
 * subscribers get them.
 */
function deliverAtOnce(state: QueueState, message: QueueMessage): QueueSendResult {
  const { env, log, name, subscriptions, tally } = state
  const { message_id: id, topic } = message
  const delivered: string[] = []
  const failed: string[] = []
  for (const { deliver, subscriberId } of subscriptions.targets(topic)) {
    try {
      const answer = deliver?.({ ...message, attempt: 1 })
      if (isThenable(answer))
        answer.then(undefined, (error: unknown) =>
          log.warn(
            `subscriber ${subscriberId} of queue ${name} failed: ${errorLine(loggedError(log, error))}`,
          ),
        )
      delivered.push(subscriberId)
    } catch (error) {
      failed.push(`${subscriberId}: ${errorLine(error)}`)
    }
  }
  tally.deliveredAtOnce(message, delivered.length)
  return { ...sendResult(env.clock, id, null, delivered), failed_deliveries: failed }
}
