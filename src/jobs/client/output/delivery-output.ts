/**
 * Writes the output of one delivery of a job. It gives each chunk its offset, publishes it at once,
 * and stores it a moment later in a batch. The steps of a run share it.
 */

import { type Cancel, defined, describeThrown, type Env } from '../../../core/base/index.ts'
import { DeliveryEndedError } from '../../../core/client/errors.ts'
import {
  OUTPUT_BATCH_CHARACTERS,
  OUTPUT_BYTES_MAX,
  type OutputChange,
  type OutputPosition,
} from '../../wire/browser.ts'
import { DeliveryRequests, isPassingOrLost, type JobDelivery } from '../delivery-requests.ts'
import { problemText } from '../problem-texts.ts'
import { JobOutputError } from './output-api.ts'
import type { OutputPublisher } from './output-publisher.ts'
import { PackedLines } from './packed-lines.ts'

/** The id of an attempt is known once the queue has marked its beginning. */
export interface WritingAttempt {
  id: number | undefined
}

export interface WritingDelivery extends JobDelivery {
  /** The delivery cannot go on, because its queue has taken it back or does not answer. */
  giveUp(error: Error): void
}

const STORED_AFTER_MS = 250
/** A writer waits while this much is not stored. */
const UNSTORED_CHARACTERS_MAX = 4 * OUTPUT_BATCH_CHARACTERS
/** About what the id of its attempt and its separators add to a chunk. */
const LINE_OVERHEAD = 3
const NOT_ASCII = /[^ -~]/

export class DeliveryOutput {
  readonly #env: Env
  readonly #delivery: WritingDelivery
  readonly #requests: DeliveryRequests
  readonly #publisher: OutputPublisher
  /**
   * These chunks have no offsets yet, because a mark is about to open a new range. Each line begins
   * with an index into `#heldAttempts`.
   */
  readonly #held = new PackedLines()
  readonly #heldAttempts: WritingAttempt[] = []
  #heldBytes = 0
  #isMarking = false
  /** The lines that follow `#storedOffset`. */
  readonly #unstored = new PackedLines()
  #storedOffset = 0
  /** The size of the job's output, without the held chunks. */
  #bytes = 0
  /** The end of the line of requests, which run one after another. It never rejects. */
  #turn: Promise<void> = Promise.resolve()
  /** A flush that has not begun yet. */
  #nextFlush: Promise<void> | undefined
  #cancelTimer: Cancel | undefined
  /** Once it is set, nothing more is sent. */
  failure: Error | undefined

  constructor(env: Env, delivery: WritingDelivery, publisher: OutputPublisher) {
    this.#env = env
    this.#delivery = delivery
    this.#requests = new DeliveryRequests(env, delivery)
    this.#publisher = publisher
  }

  /**
   * Returns a promise if the writer must wait for the storage.
   * @throws {JobOutputError} If the output is full.
   */
  add(attempt: WritingAttempt, json: string): Promise<void> | undefined {
    const bytes = bytesOf(json)
    this.#checkRoom(bytes)
    if (this.#isMarking || this.#held.length > 0 || attempt.id === undefined) {
      const known = this.#heldAttempts.lastIndexOf(attempt)
      this.#held.push(`${known < 0 ? this.#heldAttempts.push(attempt) - 1 : known} ${json}`)
      this.#heldBytes += bytes
    } else this.#place(attempt.id, json, bytes)
    const isBehind = this.#heldBytes + this.#unstored.characters > UNSTORED_CHARACTERS_MAX
    return isBehind ? this.#flush() : undefined
  }

  /** @throws {JobOutputError} If the output has no room for this many further bytes. */
  #checkRoom(bytes: number): void {
    if (this.#bytes + this.#heldBytes + bytes <= OUTPUT_BYTES_MAX) return
    throw new JobOutputError(
      problemText('output is too large', this.#delivery.messageId, OUTPUT_BYTES_MAX),
    )
  }

  /** @param steps For a step, the number of lists of records that its run has stored. */
  begin(attempt: WritingAttempt, steps: number | undefined): void {
    void this.#inTurn(() => this.#mark({ begin: defined({ steps }) }, attempt))
  }

  /** Resolves when all chunks so far are stored and can still count, or when `failure` is set. */
  confirm(): Promise<void> {
    return this.#inTurn(() => this.#mark({}))
  }

  discard(attempt: WritingAttempt): Promise<void> {
    return this.#inTurn(() => this.#mark({ discard: attempt.id }))
  }

  /** What is not stored by now belongs to an attempt that does not count. */
  close(): void {
    this.failure ??= new DeliveryEndedError(
      `the handler of job ${this.#delivery.messageId} has ended`,
    )
    this.#cancelTimer?.()
  }

  #place(attempt: number, json: string, bytes: number): void {
    const line = `${attempt} ${json}`
    const after = this.#storedOffset + this.#unstored.length
    this.#unstored.push(line)
    this.#bytes += bytes
    const isPublished = this.#publisher.add(this.#delivery.messageId, after, line)
    if (!isPublished || this.#unstored.characters >= OUTPUT_BATCH_CHARACTERS) void this.#flush()
    else this.#cancelTimer ??= this.#env.timers.after(STORED_AFTER_MS, () => void this.#flush())
  }

  #flush(): Promise<void> {
    this.#nextFlush ??= this.#inTurn(() => {
      this.#nextFlush = undefined
      return this.#storeAll()
    })
    return this.#nextFlush
  }

  /** Stores the lines that are there now. */
  async #storeAll(): Promise<void> {
    this.#cancelTimer?.()
    this.#cancelTimer = undefined
    for (let left = this.#unstored.length; left > 0;) {
      const lines = this.#unstored.first()
      const count = lines.length
      const batch = { after: this.#storedOffset, lines: lines.join('\n') }
      const store = () => this.#requests.ask<{ stored: boolean }>('queue_job_output_store', batch)
      await this.#requests.confirming(async () => (await store()).stored)
      this.#unstored.drop(count)
      this.#storedOffset += count
      left -= count
    }
  }

  async #mark(what: Partial<OutputChange>, begun?: WritingAttempt): Promise<void> {
    // An attempt whose first chunk was refused has never begun.
    if (this.#storedOffset === 0 && (what.begin ?? what.discard) === undefined) return
    this.#isMarking = true
    await this.#storeAll()
    const change = { ...what, key: this.#env.random.ulid(), offset: this.#storedOffset }
    const { attempt, bytes, offset } = await this.#requests.confirming(async () => {
      const position = await this.#askForMark(change)
      return position.is_held && position
    })
    this.#storedOffset = offset
    this.#bytes = bytes
    if (begun !== undefined) {
      // A delivery learns the size of the earlier ones only now.
      this.#checkRoom(0)
      begun.id = attempt
    }
    this.#isMarking = false
    this.#placeHeld()
  }

  /** Places the held chunks, up to the first whose attempt has no id yet. */
  #placeHeld(): void {
    while (this.#held.length > 0) {
      const lines = this.#held.first()
      for (const [at, line] of lines.entries()) {
        const { id } = this.#heldAttempts[Number.parseInt(line, 10)] as WritingAttempt
        if (id === undefined) return this.#held.drop(at)
        const json = line.slice(line.indexOf(' ') + 1)
        const bytes = bytesOf(json)
        this.#heldBytes -= bytes
        this.#place(id, json, bytes)
      }
      this.#held.drop(lines.length)
    }
    this.#heldAttempts.length = 0
  }

  #askForMark(change: OutputChange): Promise<OutputPosition> {
    return this.#requests.ask('queue_job_output_mark', { change })
  }

  #inTurn(request: () => Promise<void>): Promise<void> {
    this.#turn = this.#turn
      .then(() => (this.failure === undefined ? request() : undefined))
      .catch((cause: unknown) => {
        if (this.failure !== undefined) return
        const isLost = isPassingOrLost(cause)
        const problem = problemText(
          'output is refused',
          this.#delivery.messageId,
          describeThrown(cause).message,
        )
        this.failure =
          isLost || cause instanceof JobOutputError
            ? (cause as Error)
            : new JobOutputError(problem, { cause })
        this.#cancelTimer?.()
        if (isLost) this.#delivery.giveUp(this.failure)
      })
    return this.#turn
  }
}

function bytesOf(json: string): number {
  return LINE_OVERHEAD + (NOT_ASCII.test(json) ? new TextEncoder().encode(json) : json).length
}
