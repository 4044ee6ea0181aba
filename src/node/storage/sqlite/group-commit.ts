/**
 * Batches calls for the thread that has the database open. Calls that arrive while a transaction is
 * running share the next one, which makes them an order of magnitude faster. Each call resolves
 * when its transaction commits.
 *
 * Calls made in one callback and its microtasks share a transaction, unless one of them blocks or
 * fails. Writes that must also fail as one use `together`.
 */

import { type MessagePort, receiveMessageOnPort, type Worker } from 'node:worker_threads'
import { afterMicrotasks } from '../../../core/storage/after-microtasks.ts'
import { errorOf, StorageError, storageClosed } from '../../../core/storage/errors.ts'
import type { Outcome } from '../../../core/storage/storage.ts'
import { type Call, callsIn } from '../../../jobs/storage/calls.ts'
import type { OpenedFile } from './engine.ts'
import { type Packed, type PostedAnswer, packCalls, unpackAnswers } from './packing.ts'
import type { Posted } from './worker.ts'

interface Pending {
  readonly asked: Call | 'open' | 'status' | 'scrub' | 'close'
  readonly bytes: number
  readonly resolve: (value: unknown) => void
  readonly reject: (error: unknown) => void
}

/**
 * The maximum total size of message bodies waiting to be written. Further messages are rejected, so
 * that the sender slows down.
 */
const WAITING_BYTES_MAX = 16 * 2 ** 20
/**
 * Once the waiting message bodies reach this size, a transaction starts without waiting for the end
 * of the event loop turn.
 */
const GROUP_BYTES = 2 ** 16
/** How long non-urgent calls wait for other calls to share a transaction with. */
const LINGER_MS = 3
/**
 * The timeout for a blocking call. It is long because the worker cannot reply until the disk does.
 */
const SLEEP_MS_MAX = 60_000

/**
 * Groups calls into transactions and posts them to the worker thread.
 * @param signal A shared counter that the worker increments with each reply.
 * @param announcer If given, it emits a message after each reply, and the port gets no listener.
 */
export class GroupCommit {
  readonly opened: Promise<OpenedFile>
  readonly #port: MessagePort
  readonly #signal: Int32Array
  #waiting: Pending[] = []
  #waitingBytes = 0
  #running: readonly Pending[] | undefined
  #isScheduled = false
  /** Set while a large batch is waiting to be posted at the end of the current callback. */
  #isScheduledWithinTurn = false
  /** Whether any waiting call is urgent, meaning that its caller is waiting for the result. */
  #isUrgent = false
  /**
   * The timer that runs while only non-urgent calls are waiting. Those calls join the next group.
   */
  #lingerTimer: NodeJS.Timeout | undefined
  /** The error with which new calls are rejected, once the storage has failed or been closed. */
  #end: unknown

  constructor(port: MessagePort, signal: Int32Array, announcer?: Worker) {
    this.#port = port
    this.#signal = signal
    this.opened = new Promise<OpenedFile>((resolve, reject) => {
      const refuse = (error: unknown): void => {
        this.#end = error
        reject(error)
        for (const pending of this.#waiting.splice(0)) pending.reject(error)
      }
      this.#running = [
        { asked: 'open', bytes: 0, resolve: (file) => resolve(file as OpenedFile), reject: refuse },
      ]
    })
    // Avoid an unhandled rejection. A caller that does not await `opened` gets the error from its
    // first call.
    this.opened.catch(() => {})
    if (announcer === undefined) port.on('message', (packed) => this.#receive(packed))
    else announcer.on('message', () => this.#receiveAll())
  }

  ask(asked: Pending['asked']): Promise<unknown> {
    return new Promise((resolve, reject) => this.#add(asked, resolve, reject))
  }

  /** Sends several calls that share a transaction. Each call succeeds or fails independently. */
  askAll(calls: readonly Call[]): Promise<readonly Outcome<unknown>[]> {
    return calls.length === 0
      ? Promise.resolve([])
      : new Promise((resolve) => this.#addAll(calls, resolve))
  }

  /**
   * Makes a blocking call. The current thread sleeps until this call and all earlier ones have
   * finished.
   */
  call(call: Call): unknown {
    let outcome: Outcome<unknown> | undefined
    const settle = (settled: typeof outcome): void => {
      outcome = settled
    }
    this.#add(
      call,
      (value) => settle({ value }),
      (error) => settle({ error }),
    )
    while (outcome === undefined) {
      if (this.#running === undefined) this.#postNext()
      const seen = Atomics.load(this.#signal, 0)
      const received = this.#receiveNow()
      if (received !== undefined) this.#receive(received)
      else if (Atomics.wait(this.#signal, 0, seen, SLEEP_MS_MAX) === 'timed-out') {
        throw new StorageError(
          'storage_unavailable',
          `the disk has not answered for ${SLEEP_MS_MAX / 1000} s: check that it works`,
        )
      }
    }
    if ('error' in outcome) throw outcome.error
    return outcome.value
  }

  async close(): Promise<void> {
    if (this.#end !== undefined) return
    // The file may still be opening, and opening may fail.
    const closed = this.ask('close').catch(() => {})
    this.#end = storageClosed()
    await closed
  }

  /** Fails all outstanding calls, because the worker thread has exited. */
  fail(error: StorageError): void {
    // The exit can be noticed before the worker's last replies, which are more informative, so read
    // those first.
    this.#receiveAll()
    this.#end ??= error
    const left = [...(this.#running ?? []), ...this.#waiting]
    this.#running = undefined
    this.#waiting = []
    for (const { asked, reject, resolve } of left) {
      if (asked === 'close') resolve(undefined)
      else reject(error)
    }
  }

  /**
   * Schedules the next group for the end of the event loop turn, so that all connections with
   * incoming data share one transaction.
   */
  #schedule(): void {
    if (this.#waitingBytes >= GROUP_BYTES) this.#scheduleWithinTurn()
    if (this.#isScheduled || this.#running !== undefined || this.#waiting.length === 0) return
    if (this.#isUrgent) {
      this.#isScheduled = true
      setImmediate(() => this.#postNext())
    } else this.#lingerTimer ??= setTimeout(() => this.#endLinger(), LINGER_MS)
  }

  /**
   * Posts a group before the event loop turn ends. A turn that reads many large messages takes
   * milliseconds, and the worker can store the first ones in the meantime.
   */
  #scheduleWithinTurn(): void {
    if (this.#isScheduledWithinTurn) return
    this.#isScheduledWithinTurn = true
    // Other microtasks may still add calls to the transaction.
    afterMicrotasks(() => this.#postWithinTurn())
  }

  #postWithinTurn(): void {
    this.#isScheduledWithinTurn = false
    const answers = this.#receiveNow()
    if (answers === undefined) this.#postNext()
    else this.#receive(answers)
  }

  #endLinger(): void {
    this.#lingerTimer = undefined
    this.#isUrgent = this.#waiting.length > 0
    this.#schedule()
  }

  #postNext(): void {
    this.#isScheduled = false
    if (this.#running !== undefined || this.#waiting.length === 0) return
    clearTimeout(this.#lingerTimer)
    this.#lingerTimer = undefined
    const alone = this.#waiting.findIndex(({ asked }) => typeof asked === 'string')
    const group = alone === -1 ? this.#waiting : this.#waiting.slice(0, Math.max(1, alone))
    this.#waiting = alone === -1 ? [] : this.#waiting.slice(group.length)
    this.#isUrgent = this.#waiting.length > 0
    for (const { bytes } of group) this.#waitingBytes -= bytes
    this.#running = group
    const [first] = group
    this.#port.postMessage(
      (typeof first?.asked === 'string'
        ? first.asked
        : packCalls(group.map(({ asked }) => asked as Call))) satisfies Posted,
    )
  }

  #receive(packed: Packed): void {
    const answers = unpackAnswers(packed)
    const group = this.#running ?? []
    this.#running = undefined
    // Post the next group first, so that the worker is busy while this thread settles the results.
    // The reply to `open` is an exception, because the worker may have exited after it.
    if (this.#isUrgent && group[0]?.asked !== 'open') this.#postNext()
    for (const [index, { reject, resolve }] of group.entries()) {
      const answer = answers[index] as PostedAnswer
      if ('failure' in answer) reject(errorOf(answer.failure))
      else resolve(answer.value)
    }
    this.#schedule()
  }

  #receiveAll(): void {
    for (let last = this.#receiveNow(); last !== undefined; last = this.#receiveNow())
      this.#receive(last)
  }

  #receiveNow(): Packed | undefined {
    return (receiveMessageOnPort(this.#port) as { readonly message: Packed } | undefined)?.message
  }

  /**
   * Returns the error with which a call of this size must be rejected now, or undefined if the call
   * can be accepted.
   */
  #refusalOf(bytes: number): unknown {
    if (
      this.#end !== undefined ||
      bytes === 0 ||
      this.#waiting.length === 0 ||
      this.#waitingBytes + bytes <= WAITING_BYTES_MAX
    )
      return this.#end
    return new StorageError(
      'storage_busy',
      'writes arrive faster than the disk can store them: retry in a moment, and write more slowly',
    )
  }

  #add(asked: Pending['asked'], resolve: Pending['resolve'], reject: Pending['reject']): void {
    const bytes = bytesOf(asked)
    const refusal = this.#refusalOf(bytes)
    if (refusal !== undefined) return reject(refusal)
    this.#push({ asked, bytes, resolve, reject })
    this.#schedule()
  }

  #push(pending: Pending): void {
    this.#waitingBytes += pending.bytes
    this.#waiting.push(pending)
    if (!mayWait(pending.asked)) this.#isUrgent = true
  }

  /** Queues several calls. Their results arrive in order, so they can be appended to one array. */
  #addAll(calls: readonly Call[], resolve: (outcomes: readonly Outcome<unknown>[]) => void): void {
    const outcomes: Outcome<unknown>[] = []
    const settle = (outcome: Outcome<unknown>): void => {
      if (outcomes.push(outcome) === calls.length) resolve(outcomes)
    }
    const done = (value: unknown): void => settle({ value })
    const failed = (error: unknown): void => settle({ error })
    const refusal = this.#refusalOf(calls.reduce((sum, call) => sum + bytesOf(call), 0))
    for (const call of calls) {
      if (refusal === undefined)
        this.#push({ asked: call, bytes: bytesOf(call), resolve: done, reject: failed })
      else failed(refusal)
    }
    this.#schedule()
  }
}

function mayWait(asked: Pending['asked']): boolean {
  return typeof asked !== 'string' && asked[1] === 'change' && asked[4] === 'lingering'
}

function bytesOf(asked: Pending['asked']): number {
  if (typeof asked === 'string') return 0
  let bytes = 0
  for (const call of callsIn(asked))
    if (call[1] === 'add') bytes += (call[3] as { readonly body: string }).body.length
  return bytes
}
