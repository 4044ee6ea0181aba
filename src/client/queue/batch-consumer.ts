/**
 * A consumer that passes several messages to its function at a time. It stands on a consumer of
 * single messages, which takes, extends and acknowledges them: to that one, a message is being
 * handled until its batch has ended.
 */
import type { Env, LogScope } from '../../base/index.ts'
import { InvalidOptionError } from '../../wire/browser.ts'
import type { ConsumeOptions, Consumer } from './consumer.ts'
import { JobMessage } from './job-message.ts'
import { HandledMessage, type QueuedMessage } from './queued-message.ts'
import { type HandlerEnv, runHandler } from './run-handler.ts'

export interface ConsumeBatchOptions extends Omit<ConsumeOptions, 'concurrency' | 'timeoutMs'> {
  /** Most messages in a batch. Default 10. */
  readonly size?: number | undefined
  /**
   * How long a batch that could begin waits for more messages. Default 50. A full one begins at
   * once.
   */
  readonly waitMs?: number | undefined
  /** Batches handled at the same time. Default 1. */
  readonly concurrency?: number | undefined
  /**
   * Longest time for the function to handle a batch; default: as long as it takes. Then all its
   * messages have failed.
   */
  readonly timeoutMs?: number | undefined
}

/** The batch that a function handles. */
export interface Batch {
  /**
   * Fails one message, as if a function that had it alone had thrown `error`. The others are
   * acknowledged when the function returns.
   * @throws InvalidOptionError if the message is not in this batch
   */
  fail(message: QueuedMessage, error: unknown): void
  /** Aborts when the `timeoutMs` of the consumer is over. */
  readonly signal: AbortSignal
}

export type BatchHandler<T> = (messages: QueuedMessage<T>[], batch: Batch) => unknown

/** Starts the consumer of single messages. */
type Consume<T> = (
  handle: (message: QueuedMessage<T>) => unknown,
  options: ConsumeOptions,
) => Consumer

interface Member<T> {
  readonly message: QueuedMessage<T>
  readonly resolve: () => void
  readonly reject: (error: unknown) => void
}

const SIZE = 10
const WAIT_MS = 50

export class BatchConsumer<T> implements Consumer {
  readonly #env: HandlerEnv
  readonly #log: LogScope
  readonly #handle: BatchHandler<T>
  readonly #options: ConsumeBatchOptions
  readonly #size: number
  readonly #consumer: Consumer
  /** Taken from the queue, and in no batch yet: at most `size` times `concurrency`. */
  readonly #collected: Member<T>[] = []
  /** Batches that may begin before one has ended. */
  #freePlaces: number
  /** Set while a batch waits for more messages. */
  #cancelWait: (() => void) | undefined
  #isStopping = false
  /** All messages of a batch fail with the same error, which is logged once. */
  #loggedError: unknown

  constructor(
    env: HandlerEnv & Pick<Env, 'log'>,
    consume: Consume<T>,
    handle: BatchHandler<T>,
    options: ConsumeBatchOptions,
  ) {
    const { concurrency = 1, signal, size = SIZE, timeoutMs, waitMs, ...ofSingle } = options
    this.#env = env
    this.#log = env.log.scope('client.api')
    this.#handle = handle
    this.#options = options
    this.#size = size
    this.#freePlaces = concurrency
    this.#consumer = consume((message) => this.#collect(message), {
      ...ofSingle,
      concurrency: size * concurrency,
      onError: options.onError ?? ((error, message) => this.#logFailure(error, message)),
    })
    if (signal?.aborted === true) void this.stop()
    else signal?.addEventListener('abort', this.stop, { once: true })
  }

  get queue(): string {
    return this.#consumer.queue
  }

  get running(): number {
    return this.#consumer.running - this.#collected.length
  }

  /** Messages that were collected are still handled, without waiting for more. */
  readonly stop = (): Promise<void> => {
    this.#isStopping = true
    this.#options.signal?.removeEventListener('abort', this.stop)
    const stopped = this.#consumer.stop()
    this.#beginBatches()
    return stopped
  };

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  #collect(message: QueuedMessage<T>): Promise<void> {
    return new Promise((resolve, reject) => {
      const member = { message, resolve, reject }
      this.#collected.push(member)
      if (message instanceof JobMessage)
        message.signal.addEventListener('abort', () => this.#withdraw(member))
      this.#beginBatches()
    })
  }

  /** A job was cancelled. It does not run, unless its batch has begun. */
  #withdraw(member: Member<T>): void {
    const place = this.#collected.indexOf(member)
    if (place === -1) return
    this.#collected.splice(place, 1)
    member.reject(member.message.signal.reason)
    if (this.#collected.length === 0) this.#endWait()
  }

  #endWait(): void {
    this.#cancelWait?.()
    this.#cancelWait = undefined
  }

  /**
   * The wait counts from when a place is free: else a backlog would be handled in the small batches
   * that a slow start has left.
   */
  #beginBatches(): void {
    while (this.#freePlaces > 0 && this.#collected.length > 0) {
      if (this.#collected.length < this.#size && !this.#isStopping) {
        const { waitMs = WAIT_MS } = this.#options
        this.#cancelWait ??= this.#env.timers.after(waitMs, () => void this.#runBatch())
        return
      }
      void this.#runBatch()
    }
  }

  /** Never rejects. */
  async #runBatch(): Promise<void> {
    this.#endWait()
    this.#freePlaces--
    const members = this.#collected.splice(0, this.#size)
    const messages = members.map(({ message }) => message)
    const failures = new Map<QueuedMessage, unknown>()
    try {
      await this.#callHandler(messages, failures)
    } catch (error) {
      for (const message of messages) if (!failures.has(message)) failures.set(message, error)
    }
    for (const { message, reject, resolve } of members) {
      if (failures.has(message)) reject(failures.get(message))
      else resolve()
    }
    this.#freePlaces++
    this.#beginBatches()
  }

  /** @param failures gets the messages that the function fails one by one */
  #callHandler(
    messages: readonly QueuedMessage<T>[],
    failures: Map<QueuedMessage, unknown>,
  ): unknown {
    const controller = new AbortController()
    const members = new Set<QueuedMessage>(messages)
    const batch: Batch = {
      signal: controller.signal,
      fail(message, error) {
        if (!members.has(message))
          throw new InvalidOptionError(
            'fail takes one of the messages of its batch, then the error',
          )
        failures.set(message, error)
      },
    }
    return runHandler(this.#env, {
      timeoutMs: this.#options.timeoutMs,
      // A copy, which the function may sort or empty.
      handle: () => this.#handle([...messages], batch),
      onGiveUp(error, running) {
        controller.abort(error)
        for (const message of messages)
          if (message instanceof HandledMessage) message.abort(error, running)
      },
    })
  }

  #logFailure(error: unknown, message: QueuedMessage | undefined): void {
    if (error === this.#loggedError && error instanceof Error) return
    this.#loggedError = error
    const where = message === undefined ? '' : ` on the batch with ${message.messageId}`
    this.#log.error(`consumer of queue ${this.queue} failed${where}`, error)
  }
}
