/** Sends the requests of one delivery of a run to its queue, and repeats those that may pass. */
import { backOff, describeThrown, type Env, isTransientError } from '../../base/index.ts'
import { SendBufferFullError } from '../../transport/browser.ts'
import {
  type JobHistoryPage,
  MpregError,
  RPC_CODES,
  RpcError,
  type RunWait,
  type Suspension,
  thrownClassOf,
} from '../../wire/browser.ts'
import { DeliveryEndedError, TooManyPendingError } from '../errors.ts'
import { lacksJobs } from '../queue/job-followers.ts'
import type { JobMessage } from '../queue/job-message.ts'
import { countedFailures } from '../queue/storage-failures.ts'
import { WorkflowDefinitionError } from './workflow-errors.ts'

/** A worker that gave up sooner would lose the results of steps to a restart of the storage. */
const PATIENCE_MS = 600_000
/** A worker that is stopping cannot wait that long. */
const STOPPING_PATIENCE_MS = 30_000
/** Released nodes send no code for this refusal. */
const UNKNOWN_WAIT = "unexpected keyword argument 'wait'"

/** The errors of a node that blame the request, so that repeating it cannot help. */
const MISTAKES: readonly unknown[] = [
  'JobArgumentError',
  'QueueOptionError',
  'QueueSenderError',
  'UnknownQueueOptionError',
]

/** Each method rejects with a `DeliveryEndedError` if this worker has lost the run. */
export class RunRequests {
  readonly #env: Env
  readonly message: JobMessage<unknown>
  /** When the latest request was sent whose answer has confirmed the delivery, in monotonic ms. */
  confirmedMs = Number.NEGATIVE_INFINITY
  /** Set once the queue has turned out to be on a node of release 0.4.0. */
  #lacksRead = false

  constructor(env: Env, message: JobMessage<unknown>) {
    this.#env = env
    this.message = message
  }

  /** Reads a page of the history, after this many lists of records and this many signals. */
  read(steps: number, signals: number): Promise<JobHistoryPage> {
    return this.#confirming(async () => {
      const page = await this.#readPage({ steps, signals })
      return page.is_held === true && page
    })
  }

  /** Resolves with the number of the run's signals, or with 0 if none has come meanwhile. */
  async write(place: number, records: string): Promise<number> {
    const { signals = 0 } = await this.#confirming(async () => {
      const kwargs = { place, records }
      const answer = await this.#ask<{ stored: boolean; signals?: number }>(
        'queue_job_step',
        kwargs,
      )
      return answer.stored && answer
    })
    return signals
  }

  /** Resolves with false if the run has more signals than these, so that it must go on. */
  async suspend(signals: number, wakeAt: number | null, wait?: RunWait): Promise<boolean> {
    await this.message.progressSent
    const outcome = await this.#confirming(async () => {
      const answer = await this.#suspend({ signals, wake_at: wakeAt }, wait)
      return answer.outcome !== 'lost' && answer.outcome
    })
    return outcome === 'suspended'
  }

  async restart(records: string, dropped: readonly number[]): Promise<void> {
    await this.#confirming(async () => {
      try {
        return (await this.#ask<{ stored: boolean }>('queue_job_restart', { records, dropped }))
          .stored
      } catch (cause) {
        if (!isUnknownToNode(cause)) throw cause
        const problem = `continueAsNew needs nodes of release 0.5.0 or later (${describeThrown(cause).message}): upgrade them`
        throw new WorkflowDefinitionError(problem, { cause })
      }
    })
  }

  /** Ends the run as cancelled. */
  async unwound(reason: string): Promise<void> {
    await this.message.progressSent
    await this.#confirming(
      async () =>
        (await this.#ask<{ cancelled: boolean }>('queue_job_unwound', { reason })).cancelled,
    )
  }

  /** A node of release 0.4.0 refuses `wait`, and any request may reach such a node. */
  async #suspend(kwargs: object, wait: RunWait | undefined): Promise<{ outcome: Suspension }> {
    try {
      if (wait !== undefined && !this.#lacksRead)
        return await this.#ask('queue_job_suspend', { ...kwargs, wait })
    } catch (error) {
      if (!describeThrown(error).message.includes(UNKNOWN_WAIT)) throw error
    }
    return this.#ask('queue_job_suspend', kwargs)
  }

  /** The history of release 0.4.0 does not check the delivery, but an extension does. */
  async #readPage(skipped: { steps: number; signals: number }): Promise<JobHistoryPage> {
    try {
      if (!this.#lacksRead) return await this.#ask('queue_job_read', skipped)
    } catch (error) {
      if (!isUnknownToNode(error)) throw error
    }
    const { message } = this
    const { attempt, consumerId, messageId } = message
    const [page, extension] = await Promise.all([
      message.ask('queue_job_history', { job_id: messageId, ...skipped }),
      message.ask('queue_extend', { message_id: messageId, subscriber_id: consumerId, attempt }),
    ])
    this.#lacksRead = true
    return { ...(page as JobHistoryPage), is_held: (extension as { extended: boolean }).extended }
  }

  #ask<Answer>(fun: string, kwargs: object): Promise<Answer> {
    const { attempt, consumerId, messageId } = this.message
    const claim = { job_id: messageId, subscriber_id: consumerId, attempt }
    return this.message.ask(fun, { ...claim, ...kwargs }) as Promise<Answer>
  }

  /** @param request Resolves with false if the storage says that the delivery is over. */
  async #confirming<T>(request: () => Promise<T | false>): Promise<T> {
    const { message } = this
    const { clock } = this.#env
    const firstMs = clock.monotonic()
    for (let failures = 1; !message.isSettled; failures++) {
      const sentMs = clock.monotonic()
      try {
        const answer = await request()
        if (answer === false) break
        this.confirmedMs = Math.max(this.confirmedMs, sentMs)
        return answer
      } catch (error) {
        if (!mayPass(error)) throw error
        if (sentMs - firstMs >= (message.isConsumerStopping ? STOPPING_PATIENCE_MS : PATIENCE_MS))
          throw new QueueUnavailableError(
            `the queue of run ${message.messageId} does not answer: ${describeThrown(error).message}`,
            { cause: error },
          )
        failures = countedFailures(error, failures)
        await backOff(this.#env, failures)
      }
    }
    throw new DeliveryEndedError(
      `run ${message.messageId} was cancelled, or another worker has taken it`,
    )
  }
}

/** The worker gives the run back, and the queue delivers it again. */
export class QueueUnavailableError extends MpregError {
  override readonly name = 'QueueUnavailableError'
  readonly code = 'queue_unavailable'
}

/** A request fails on the node while the queue's node or its storage is unavailable. */
export function mayPass(error: unknown): boolean {
  if (error instanceof RpcError && error.rpcCode === RPC_CODES.executionFailed)
    return !MISTAKES.includes(thrownClassOf(error))
  const isBusy = error instanceof TooManyPendingError || error instanceof SendBufferFullError
  return isBusy || isTransientError(error, true)
}

/** An older node either lacks a new function, or does not count it among a consumer's rights. */
function isUnknownToNode(error: unknown): boolean {
  const code = error instanceof RpcError ? error.rpcCode : undefined
  return lacksJobs(error) || code === RPC_CODES.commandNotFound || code === RPC_CODES.forbidden
}
