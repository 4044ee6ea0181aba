/** Gives the same random operations to the reference model and to a real queue. */
import { deepStrictEqual, ok } from 'node:assert'
import { isDeepStrictEqual } from 'node:util'
import * as fc from 'fast-check'
import type { Env } from '../../../../src/core/base/index.ts'
import { CONSUMER_STOPPED, RawJson } from '../../../../src/core/wire/index.ts'
import { QUEUES_PRESETS, queueConfig } from '../../../../src/jobs/server/front/config.ts'
import type { Queue } from '../../../../src/jobs/server/index.ts'
import type { QueueConfig, QueueSendResult } from '../../../../src/jobs/wire/index.ts'
import { BASE_OPTIONS, type Operation, type Sequence, STEPS, sequences } from './operations.ts'
import { ReferenceQueue, type Send, type Traits } from './reference-queue.ts'

/** A real queue on some storage, whose time the test controls. */
export interface Subject {
  readonly traits: Traits
  readonly env: Env
  readonly queue: Queue
  advance(seconds: number): Promise<void>
  reconfigure(config: QueueConfig): Promise<void>
  /** It is absent if the storage does not outlive its node. */
  restart?(): Promise<void>
  close(): Promise<void>
}

export type OpenSubject = (config: QueueConfig) => Promise<Subject>

/** Rejects with the shortest sequence that it can find for which the two differ. */
export function compareWithModel(
  open: OpenSubject,
  parameters: { numRuns: number; seed: number },
  from: fc.Arbitrary<Sequence> = sequences,
): Promise<void> {
  return fc.assert(
    fc.property(from, (sequence) => compareSequence(open, sequence)),
    parameters,
  )
}

async function compareSequence(
  open: OpenSubject,
  { operations, options }: Sequence,
): Promise<void> {
  const config = queueConfig('q', { ...BASE_OPTIONS, ...options }, QUEUES_PRESETS.standard.queue)
  const subject = await open(config)
  const comparison = new Comparison(subject, new ReferenceQueue(config, subject.traits))
  try {
    for (const operation of operations) await comparison.apply(operation)
    await comparison.apply({ kind: 'inspect' })
  } finally {
    await subject.close()
  }
}

const CONSUMER = 'worker'
const EVERYTHING = 10_000

class Comparison {
  readonly #subject: Subject
  #model: ReferenceQueue
  /** All deliveries so far, the latest first. */
  readonly #deliveries: [id: string, attempt: number][] = []
  #hours = 0

  constructor(subject: Subject, model: ReferenceQueue) {
    this.#subject = subject
    this.#model = model
  }

  get #queue(): Queue {
    return this.#subject.queue
  }

  async apply(operation: Operation): Promise<void> {
    const model = this.#model
    switch (operation.kind) {
      case 'send':
        return this.#send(operation.sends)
      case 'send all':
        return this.#sendAll(operation.contents)
      case 'receive':
        return this.#receive(operation.max)
      case 'receive while sending':
        return this.#receiveWhileSending(operation.max, operation.sends)
      case 'wait an hour':
        this.#hours++
        for (const seconds of STEPS) {
          await this.#subject.advance(seconds)
          model.advance(seconds, await this.#letterIds())
        }
        return
      case 'pause':
        model.isPaused = operation.isPaused
        return operation.isPaused ? this.#queue.pause() : this.#queue.resume()
      case 'purge':
        return deepStrictEqual(await this.#queue.purge(), model.purge())
      case 'redrive': {
        const { letter } = operation
        const id = letter === undefined ? undefined : (model.in('dead')[letter]?.id ?? 'unknown')
        return deepStrictEqual(await this.#queue.durably.redrive(id), model.redrive(id))
      }
      case 'reconfigure':
        model.reconfigure({ ...model.config, ...operation.options })
        return this.#subject.reconfigure(model.config)
      case 'restart':
        if (this.#subject.restart === undefined) return
        await this.#subject.restart()
        return model.restart(await this.#letterIds())
      case 'inspect':
        return this.#inspect()
      default:
        return this.#settle(operation)
    }
  }

  /** The sends of one turn must get the answers that they would get one after another. */
  async #send(given: readonly Send[]): Promise<void> {
    const { answers, sends } = this.#beginSends(given)
    this.#compareAnswers(sends, await answers)
  }

  #beginSends(given: readonly Send[]) {
    // In PostgreSQL, a message whose id an old message still has may be overtaken within its burst.
    const fresh = (send: Send) => ({ ...send, id: send.id && `${send.id}${this.#hours}` })
    const sends = given.map((send, index) =>
      index < given.length - 1 || send.id !== 'a' ? fresh(send) : send,
    )
    const answers = sends.map(({ content, id, isFireAndForget, options }) => {
      const guarantee = isFireAndForget ? 'fire_and_forget' : 'at_least_once'
      return this.#queue.enqueue({
        topic: 'q',
        payload: new RawJson(`${content}`),
        guarantee,
        options,
        id,
      })
    })
    return { sends, answers: Promise.all(answers) }
  }

  /**
   * This is how messages come to be delivered on insert. The consumer must get what it would get
   * before the sends, and may fill its other places after them. Or it comes after them altogether.
   */
  async #receiveWhileSending(max: number, given: readonly Send[]): Promise<void> {
    const before = this.#model
    const { config } = before
    const isRoomy = before.in('waiting').length + given.length <= config.max_size
    // There the receive would also change the answers to the sends.
    const mayRefuse = config.enable_deduplication || (config.max_size_per_key ?? null) !== null
    if (!isRoomy || mayRefuse) return this.#receive(max)
    // A send that may be refused waits for the earlier ones, which the consumer may take meanwhile.
    const plain = given.map((send) => {
      const { replace_key: _, ...options } = send.options
      if (!before.isFair || options.order_key !== undefined) delete options.fair_key
      // An order key belongs to one fair key, which matters if the queue becomes fair later.
      if (options.order_key !== undefined) options.order_key = 'order_key of nobody'
      return { ...send, options, isFireAndForget: false }
    })
    const receiving = this.#queue.receive({ subscriberId: CONSUMER, max })
    const { answers, sends } = this.#beginSends(plain)
    const [actual, results] = await Promise.all([receiving, answers])
    const received = actual.map(({ attempt, message_id }) => [message_id, attempt])
    const taken = actual.map(({ message_id }) => message_id)
    // PostgreSQL takes several statements for a burst that repeats an id or has that of an old
    // message, so the consumer may come in between.
    const ids = sends.flatMap(({ id }) => id ?? [])
    const gaps = new Set(ids).size < ids.length || ids.includes('a') ? [...sends.keys()] : []
    // A fair fetch in PostgreSQL lists its keys first, and then reads each turn anew. An insert may
    // commit between two turns, and a new key then waits for the next fetch.
    const waiting = before.copy().receive(max, taken).length
    const turns = before.isFair && actual.length >= waiting ? taken.slice(0, waiting) : []
    const orders: { at: number; first: number; room?: number }[] = [
      { at: 0, first: max },
      { at: 0, first: 0, room: max },
      ...gaps.map((at) => ({ at, first: max })),
      ...turns.map((_, first) => ({ at: 0, first })),
    ]
    const explained = orders.some(({ at, first, room }) => {
      this.#model = before.copy()
      this.#compareAnswers(sends.slice(0, at), results.slice(0, at))
      const early = this.#model.receive(first, taken)
      this.#compareAnswers(sends.slice(at), results.slice(at))
      const rest = taken.slice(early.length)
      const late = this.#model.receive(room ?? rest.length, rest)
      const expected = [...early, ...late].map(({ attempts, id }) => [id, attempts])
      return isDeepStrictEqual(received, expected)
    })
    ok(explained, `no order of the receive and the sends explains ${received.join(' ')}`)
    for (const { attempt, message_id: id } of actual) this.#deliveries.unshift([id, attempt])
  }

  async #sendAll(contents: readonly number[]): Promise<void> {
    const answers = await this.#queue.durably.sendAll(contents.map((one) => new RawJson(`${one}`)))
    const sends = contents.map((content) => ({ content, isFireAndForget: false, options: {} }))
    this.#compareAnswers(sends, answers)
  }

  #compareAnswers(sends: readonly Send[], answers: readonly QueueSendResult[]): void {
    deepStrictEqual(
      answers.map(({ error_code }) => error_code ?? 'accepted'),
      sends.map((send, index) => this.#model.send(send, answers[index]?.message_id ?? '')),
    )
  }

  async #receive(max: number): Promise<void> {
    const actual = await this.#queue.receive({ subscriberId: CONSUMER, max })
    const expected = this.#model.receive(
      max,
      actual.map(({ message_id }) => message_id),
    )
    deepStrictEqual(
      actual.map(({ attempt, message_id, options, payload }) => [
        message_id,
        payload.text,
        attempt,
        options.max_retries,
        options.visibility_timeout_seconds,
      ]),
      expected.map((one) => [
        one.id,
        `${one.content}`,
        one.attempts,
        one.maxRetries,
        one.timeoutSeconds,
      ]),
    )
    for (const { attempts, id } of expected) this.#deliveries.unshift([id, attempts])
  }

  async #settle(operation: Extract<Operation, { delivery: number }>): Promise<void> {
    const [id, attempt] = this.#deliveries[operation.delivery] ?? ['unknown', 1]
    const model = this.#model
    const { durably } = this.#queue
    if (operation.kind === 'acknowledge')
      deepStrictEqual(
        await durably.acknowledge(id, CONSUMER, attempt),
        model.acknowledge(id, attempt),
      )
    else if (operation.kind === 'extend') {
      const { seconds } = operation
      deepStrictEqual(
        await this.#queue.extend(id, CONSUMER, { attempt, seconds }),
        model.extend(id, attempt, seconds),
      )
    } else if (operation.kind === 'release') {
      deepStrictEqual(
        await durably.reject(id, CONSUMER, { attempt, detail: CONSUMER_STOPPED }),
        model.release(id, attempt),
      )
    } else {
      const { delaySeconds, isFinal } = operation
      deepStrictEqual(
        await durably.reject(id, CONSUMER, { attempt, delaySeconds, requeue: !isFinal }),
        model.reject(id, attempt, !isFinal, delaySeconds),
      )
    }
    // In PostgreSQL, the next poll removes a returned message that has outlived its time to live.
    if (model.config.message_ttl_seconds !== null) await this.#subject.advance(0)
  }

  async #letterIds(): Promise<string[]> {
    return (await this.#queue.durably.deadLetters()).map(({ message }) => message.message_id)
  }

  async #inspect(): Promise<void> {
    const model = this.#model
    await this.#queue.shared?.refresh()
    const waiting = await this.#queue.peek(EVERYTHING)
    const letters = await this.#queue.durably.deadLetters()
    const delayed = model.in('waiting').filter((message) => model.isDelayed(message))
    const expected = {
      ...model.counts,
      current_queue_size: model.in('waiting').length,
      current_in_flight_count: model.in('in flight').length,
      dead_letters: model.in('dead').length,
    }
    const statistics = Object.entries(this.#queue.statistics()).filter(([name]) => name in expected)
    deepStrictEqual(
      {
        ready: waiting
          .filter(({ ready_at }) => ready_at === null)
          .map((one) => [one.message_id, one.attempts]),
        delayed: waiting
          .filter(({ ready_at }) => ready_at !== null)
          .map((one) => one.message_id)
          .sort(),
        letters: letters.map(({ attempts, message }) => [message.message_id, attempts]),
        isPaused: this.#queue.isPaused,
        statistics: Object.fromEntries(statistics),
      },
      {
        ready: model.ready().map(({ attempts, id }) => [id, attempts]),
        delayed: delayed.map(({ id }) => id).sort(),
        letters: model.in('dead').map(({ attempts, id }) => [id, attempts]),
        isPaused: model.isPaused,
        statistics: expected,
      },
    )
  }
}
