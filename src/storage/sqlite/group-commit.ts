/**
 * Calls on their way to the thread that has the file. Those that gather while a transaction runs
 * share the next one, which makes them faster by an order of magnitude; each is answered when that
 * is committed.
 *
 * Callers rely on this: the calls of one callback and of its microtasks share a transaction, unless
 * one of them blocks or fails.
 */
import { type MessagePort, receiveMessageOnPort } from 'node:worker_threads'
import type { Call } from '../calls.ts'
import { errorOf, StorageError, storageClosed } from '../errors.ts'
import type { Outcome } from '../storage.ts'
import type { OpenedFile } from './engine.ts'
import { type Packed, type PostedAnswer, packCalls, unpackAnswers } from './packing.ts'
import type { Posted } from './worker.ts'

interface Pending {
  readonly asked: Call | 'open' | 'status' | 'close'
  readonly bytes: number
  readonly resolve: (value: unknown) => void
  readonly reject: (error: unknown) => void
}

/** Texts that may wait for the disk; more is refused, for its sender to slow down. */
const WAITING_BYTES_MAX = 16 * 2 ** 20
/** Texts that are worth a transaction without waiting for the end of the turn. */
const GROUP_BYTES = 2 ** 16
/** How long calls wait for others that may take their time. */
const PATIENCE_MS = 3
/** The thread answers when the disk does. */
const SLEEP_MS_MAX = 60_000

/** @param signal rises with each answer */
export class GroupCommit {
  readonly opened: Promise<OpenedFile>
  readonly #port: MessagePort
  readonly #signal: Int32Array
  #waiting: Pending[] = []
  #waitingBytes = 0
  #running: readonly Pending[] | undefined
  #isScheduled = false
  /** Set while long messages wait for the end of the present callback. */
  #isScheduledWithinTurn = false
  /** Somebody waits for one of them. */
  #isUrgent = false
  /** Set while calls wait that may; the next group takes them along. */
  #patience: NodeJS.Timeout | undefined
  /** Why nothing more is taken. */
  #end: unknown

  constructor(port: MessagePort, signal: Int32Array) {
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
    // Whoever does not ask hears of it with the first call.
    this.opened.catch(() => {})
    port.on('message', (packed) => this.#receive(packed))
  }

  ask(asked: Pending['asked']): Promise<unknown> {
    return new Promise((resolve, reject) => this.#add(asked, resolve, reject))
  }

  /** Calls that share a transaction. Each succeeds or fails by itself. */
  askAll(calls: readonly Call[]): Promise<readonly Outcome<unknown>[]> {
    return calls.length === 0
      ? Promise.resolve([])
      : new Promise((resolve) => this.#addAll(calls, resolve))
  }

  /** This thread sleeps until it is done, and with it what was asked before. */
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
          `the disk has not answered for ${SLEEP_MS_MAX / 1000} s: see whether it still works`,
        )
      }
    }
    if ('error' in outcome) throw outcome.error
    return outcome.value
  }

  async close(): Promise<void> {
    if (this.#end !== undefined) return
    // It may not even be open yet, and then fail to be.
    const closed = this.ask('close').catch(() => {})
    this.#end = storageClosed()
    await closed
  }

  /** The thread has ended: nothing is answered any more. */
  fail(error: StorageError): void {
    // Its end may be noticed before its last answers, which say more.
    for (let last = this.#receiveNow(); last !== undefined; last = this.#receiveNow())
      this.#receive(last)
    this.#end ??= error
    const left = [...(this.#running ?? []), ...this.#waiting]
    this.#running = undefined
    this.#waiting = []
    for (const { asked, reject, resolve } of left) {
      if (asked === 'close') resolve(undefined)
      else reject(error)
    }
  }

  /** After the turn, so that all connections that had something to say share the transaction. */
  #schedule(): void {
    if (this.#waitingBytes >= GROUP_BYTES) this.#scheduleWithinTurn()
    if (this.#isScheduled || this.#running !== undefined || this.#waiting.length === 0) return
    if (this.#isUrgent) {
      this.#isScheduled = true
      setImmediate(() => this.#postNext())
    } else this.#patience ??= setTimeout(() => this.#endPatience(), PATIENCE_MS)
  }

  /**
   * A turn that reads many long messages takes milliseconds. The thread stores the first ones
   * meanwhile.
   */
  #scheduleWithinTurn(): void {
    if (this.#isScheduledWithinTurn) return
    this.#isScheduledWithinTurn = true
    // A tick that a microtask asks for runs after all microtasks, which may add calls to the
    // transaction.
    queueMicrotask(() => process.nextTick(() => this.#postWithinTurn()))
  }

  #postWithinTurn(): void {
    this.#isScheduledWithinTurn = false
    const answers = this.#receiveNow()
    if (answers === undefined) this.#postNext()
    else this.#receive(answers)
  }

  #endPatience(): void {
    this.#patience = undefined
    this.#isUrgent = this.#waiting.length > 0
    this.#schedule()
  }

  #postNext(): void {
    this.#isScheduled = false
    if (this.#running !== undefined || this.#waiting.length === 0) return
    clearTimeout(this.#patience)
    this.#patience = undefined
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
    // The thread goes on while this one hands out the answers; after its first one there may be no
    // thread to go on.
    if (this.#isUrgent && group[0]?.asked !== 'open') this.#postNext()
    for (const [index, { reject, resolve }] of group.entries()) {
      const answer = answers[index] as PostedAnswer
      if ('failure' in answer) reject(errorOf(answer.failure))
      else resolve(answer.value)
    }
    this.#schedule()
  }

  #receiveNow(): Packed | undefined {
    return (receiveMessageOnPort(this.#port) as { readonly message: Packed } | undefined)?.message
  }

  /** Why so many bytes more are not taken now. */
  #refusalOf(bytes: number): unknown {
    if (
      this.#end !== undefined ||
      this.#waiting.length === 0 ||
      this.#waitingBytes + bytes <= WAITING_BYTES_MAX
    )
      return this.#end
    return new StorageError(
      'storage_busy',
      'more is sent than the disk can take: send again in a moment, and more slowly',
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

  /** They are answered in their order, so one list takes all outcomes. */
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
  return typeof asked !== 'string' && asked[1] === 'change' && asked[4] === true
}

function bytesOf(asked: Pending['asked']): number {
  if (typeof asked === 'string' || asked[1] !== 'add') return 0
  return (asked[3] as { readonly body: string }).body.length
}
