/** Sends the requests of one delivery of a job to its queue, and repeats those that may pass. */
import { backOff, describeThrown, type Env, isTransientError } from '../../core/base/index.ts'
import {
  ClientClosedError,
  DeliveryEndedError,
  TooManyPendingError,
} from '../../core/client/errors.ts'
import { SendBufferFullError } from '../../core/transport/browser.ts'
import {
  MpregError,
  RPC_CODES,
  RpcError,
  thrownClassOf,
  workflowOfQueue,
} from '../../core/wire/browser.ts'
import { countedFailures } from './storage-failures.ts'

/** A worker that gave up sooner would lose the results of steps to a restart of the storage. */
const PATIENCE_MS = 600_000
/** A worker that is stopping cannot wait that long. */
const STOPPING_PATIENCE_MS = 30_000

/** The errors of a node that blame the request, so that repeating it cannot help. */
const MISTAKES: readonly unknown[] = [
  'JobArgumentError',
  'QueueOptionError',
  'QueueSenderError',
  'UnknownQueueOptionError',
]

/** The members of `JobMessage` that its requests need. */
export interface JobDelivery {
  readonly queue: string
  readonly messageId: string
  readonly attempt: number
  readonly consumerId: string
  readonly token: string | undefined
  readonly fate: string
  readonly isConsumerStopping: boolean
  ask(fun: string, kwargs: Readonly<Record<string, unknown>>): Promise<unknown>
}

export class DeliveryRequests<Message extends JobDelivery = JobDelivery> {
  readonly #env: Env
  readonly message: Message
  /** When the latest request was sent whose answer has confirmed the delivery, in monotonic ms. */
  confirmedMs = Number.NEGATIVE_INFINITY

  constructor(env: Env, message: Message) {
    this.#env = env
    this.message = message
  }

  get #name(): string {
    const { messageId, queue } = this.message
    return `${workflowOfQueue(queue) === undefined ? 'job' : 'run'} ${messageId}`
  }

  ask<Answer>(fun: string, kwargs: object): Promise<Answer> {
    const { attempt, consumerId, messageId, token } = this.message
    const claim = { job_id: messageId, subscriber_id: consumerId, attempt, token }
    return this.message.ask(fun, { ...claim, ...kwargs }) as Promise<Answer>
  }

  /** @param request Resolves with false if the storage says that the delivery is over. */
  confirming<T>(request: () => Promise<T | false>): Promise<T> {
    return this.repeating(request, (sentMs) => {
      this.confirmedMs = Math.max(this.confirmedMs, sentMs)
    })
  }

  protected async repeating<T>(
    request: () => Promise<T | false>,
    onAnswer?: (sentMs: number) => void,
  ): Promise<T> {
    const { message } = this
    const { clock } = this.#env
    const firstMs = clock.monotonic()
    for (let failures = 1; message.fate !== 'settled'; failures++) {
      const sentMs = clock.monotonic()
      try {
        const answer = await request()
        if (answer === false) break
        onAnswer?.(sentMs)
        return answer
      } catch (error) {
        if (!mayPass(error)) throw error
        if (sentMs - firstMs >= (message.isConsumerStopping ? STOPPING_PATIENCE_MS : PATIENCE_MS))
          throw new QueueUnavailableError(
            `the queue of ${this.#name} does not answer: ${describeThrown(error).message}`,
            { cause: error },
          )
        failures = countedFailures(error, failures)
        await backOff(this.#env, failures)
      }
    }
    throw new DeliveryEndedError(`${this.#name} was cancelled, or another worker has taken it`)
  }
}

/** The worker gives the job back, and the queue delivers it again. */
class QueueUnavailableError extends MpregError {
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

/** Returns whether a request has failed for a reason that another delivery may not meet. */
export function isPassingOrLost(error: unknown): boolean {
  return [DeliveryEndedError, ClientClosedError, QueueUnavailableError].some(
    (kind) => error instanceof kind,
  )
}
