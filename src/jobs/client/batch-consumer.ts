/**
 * A consumer that passes several messages to its handler at a time. It is built on a single-message
 * consumer, which receives, extends and acknowledges the messages. That consumer treats a message
 * as being handled until its batch has finished.
 */

import { contained, type Env, type LogScope } from '../../core/base/index.ts'
import { InvalidOptionError } from '../../core/wire/browser.ts'
import type { ConsumeOptions, Consumer } from './consumer-api.ts'
import { JobMessage } from './job-message.ts'
import { problemText } from './problem-texts.ts'
import { HandledMessage, type QueuedMessage } from './queued-message.ts'
import { type HandlerEnv, runHandler } from './run-handler.ts'

export interface ConsumeBatchOptions extends Omit<ConsumeOptions, 'concurrency' | 'timeoutMs'> {
  /** The maximum number of messages in a batch. Defaults to 10. */
  readonly size?: number | undefined
  /**
   * How long an incomplete batch that is ready to start waits for more messages. A full batch
   * starts immediately. Defaults to 50 ms.
   */
  readonly waitMs?: number | undefined
  /** How many batches are handled at the same time. Defaults to 1. */
  readonly concurrency?: number | undefined
  /**
   * How long the handler may take for one batch. If it takes longer, all messages in the batch
   * fail. By default there is no limit.
   */
  readonly timeoutMs?: number | undefined
}

/** The batch that is being handled. It is passed to the handler as its second argument. */
export interface Batch {
  /**
   * Fails one message, as if a single-message handler had thrown `error`. The other messages are
   * acknowledged when the handler returns.
   * @throws {InvalidOptionError} If the message is not in this batch.
   */
  fail(message: QueuedMessage, error: unknown): void
  /** Aborts when the batch exceeds the consumer's `timeoutMs`. */
  readonly signal: AbortSignal
}

export type BatchHandler<T> = (messages: QueuedMessage<T>[], batch: Batch) => unknown

/** Starts the underlying single-message consumer. */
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
  /**
   * The messages that have been received but are not in a batch yet. There are at most `size` times
   * `concurrency`.
   */
  readonly #collected: Member<T>[] = []
  /** How many more batches may start before a running one has to finish. */
  #freeSlots: number
  /**
   * Cancels the timer of a batch that is waiting for more messages. It is set only during that
   * wait.
   */
  #cancelWait: (() => void) | undefined
  #isStopping = false
  /**
   * The last error that was logged. All messages of a batch fail with the same error, which is
   * logged only once.
   */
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
    this.#freeSlots = concurrency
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

  /**
   * Stops the consumer. The messages already collected are still handled, without waiting for more.
   */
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

  /** Removes a cancelled job so that it does not run, unless its batch has already started. */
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
   * Starts as many batches as possible. The wait for more messages begins only when a slot is free.
   * Otherwise, the small batches of a slow start would persist while a backlog is processed.
   */
  #beginBatches(): void {
    while (this.#freeSlots > 0 && this.#collected.length > 0) {
      if (this.#collected.length < this.#size && !this.#isStopping) {
        const { waitMs = WAIT_MS } = this.#options
        this.#cancelWait ??= this.#env.timers.after(waitMs, () => void this.#runBatch())
        return
      }
      void this.#runBatch()
    }
  }

  /** Runs one batch and settles its messages. Never rejects. */
  async #runBatch(): Promise<void> {
    this.#endWait()
    this.#freeSlots--
    const members = this.#collected.splice(0, this.#size)
    const messages = members.map(({ message }) => message)
    const failures = new Map<QueuedMessage, unknown>()
    try {
      await contained(() => this.#callHandler(messages, failures))
    } catch (error) {
      for (const message of messages) if (!failures.has(message)) failures.set(message, error)
    }
    for (const { message, reject, resolve } of members) {
      if (failures.has(message)) reject(failures.get(message))
      else resolve()
    }
    this.#freeSlots++
    this.#beginBatches()
  }

  /**
   * @param failures Collects the messages that the handler fails individually with `batch.fail`.
   */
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
          throw new InvalidOptionError(problemText('fail needs a message of its batch'))
        failures.set(message, error)
      },
    }
    return runHandler(this.#env, {
      timeoutMs: this.#options.timeoutMs,
      task: { queue: this.queue },
      // Pass a copy, so that the handler may sort or empty it.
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
