/**
 * Tells the queue how each message of a consumer has ended. It acknowledges messages and completes
 * jobs in batches, and gives failed ones back.
 */
import { backOff, describeThrown } from '../../core/base/index.ts'
import { ClientClosedError } from '../../core/client/errors.ts'
import { POSTPONED_MAX, spreadOut } from '../../core/client/retry-after.ts'
import { SendBufferFullError } from '../../core/transport/browser.ts'
import {
  CONSUMER_STOPPED,
  errorLine,
  frameOf,
  innermostCause,
  type JobFailureReport,
  type RawJson,
  RPC_CODES,
  RpcError,
  retryAfterMs,
  storedError,
} from '../../core/wire/browser.ts'
import { keyIdInToken } from '../wire/browser.ts'
import { retryOf } from './backoff.ts'
import type { ConsumeOptions } from './consumer-api.ts'
import { type ConsumerCalls, isConnectionError } from './consumer-calls.ts'
import { JobMessage } from './job-message.ts'
import { problemText } from './problem-texts.ts'
import { HandledMessage } from './queued-message.ts'
import type { DeliveryClaim, Work } from './work-extender.ts'

/** A job whose handler has returned, and whose result has not been sent. */
interface Completion {
  readonly work: Work
  readonly result: RawJson
}

/** Limits the results of jobs that are completed in one request. */
const COMPLETION_CHARACTERS_MAX = 16_000
/** What a completion counts for besides its id and its result. */
const COMPLETION_CHARACTERS = 36
/**
 * The maximum number of attempts to send an acknowledgement when the connection keeps being lost.
 */
const SETTLE_ATTEMPTS = 5

export class Settler<T> {
  readonly #calls: ConsumerCalls
  readonly #options: ConsumeOptions
  readonly #end: (work: Work) => void
  /** The messages handled in this turn of the event loop, which are acknowledged together. */
  #handled: Work[] = []
  /** The jobs that were completed in this turn, and the size of their results. */
  #completed: Completion[] = []
  #completedCharacters = 0

  /** @param end Called when the request of `acknowledge` or `complete` is over for a message. */
  constructor(calls: ConsumerCalls, options: ConsumeOptions, end: (work: Work) => void) {
    this.#calls = calls
    this.#options = options
    this.#end = end
  }

  /** Acknowledges a message, together with the others of this turn. */
  acknowledge(work: Work): void {
    if (this.#handled.push(work) === 1) queueMicrotask(() => this.#acknowledge())
  }

  /** Sends the acknowledgements and results that wait for the end of this turn. */
  flush(): void {
    this.#acknowledge()
    this.#sendCompletions()
  }

  /** Returns a message at once. Without a detail, the queue does not count this attempt. */
  giveBack(
    { attempt, messageId, token }: DeliveryClaim,
    detail: string = CONSUMER_STOPPED,
  ): Promise<void> {
    const unseen = {
      message_id: messageId,
      attempt,
      token,
      delay_seconds: 0,
      detail,
    }
    return this.#settle('queue_nack', unseen)
  }

  /** Tells the queue that the handler of a cancelled job has ended, which frees the job's key. */
  async letGo({ attempt, messageId, token }: DeliveryClaim, hasKey: boolean): Promise<void> {
    if (hasKey) await this.#settle('queue_nack', { message_id: messageId, attempt, token })
  }

  /**
   * Returns a message to the queue after its handler threw. A job waits for at least the time that
   * a provider has asked for. Never rejects.
   * @param isFinal Whether a retry would fail in the same way, so that the message is not requeued.
   */
  async fail(
    message: HandledMessage<T>,
    { token }: DeliveryClaim,
    error: unknown,
    isFinal: boolean,
  ): Promise<void> {
    const { backoff, retryDelaySeconds = null } = this.#options
    const retry = isFinal
      ? { requeue: false }
      : backoff &&
        retryOf(backoff, error, message, (mistake) => this.#calls.report(mistake, message))
    const rejection = {
      message_id: message.messageId,
      attempt: message.attempt,
      token,
      delay_seconds: retryDelaySeconds,
      detail: describeThrown(error).message,
      ...retry,
    }
    const hooked = HandledMessage.hooksOf(message)
    const isRefused = retry?.requeue === false
    if (!(message instanceof JobMessage)) {
      hooked?.failed(error, { isFinal: isRefused || hooked.isLastAttempt })
      return this.#settle('queue_nack', { ...rejection, ...this.#hintsOf(error) })
    }
    const { clock, random } = this.#calls.env
    const askedMs = retryAfterMs(error, clock.wall() * 1000)
    const report: JobFailureReport = {
      ...storedError(error),
      ...(askedMs > 0 && message.attempt <= POSTPONED_MAX.count && { is_postponed: true }),
    }
    const isPostponed = report.is_postponed === true && hooked?.mayPostpone
    hooked?.failed(error, { isFinal: isRefused || (hooked.isLastAttempt && !isPostponed) })
    if (askedMs > 0) {
      const seconds = spreadOut(askedMs, random.next()) / 1000
      rejection.delay_seconds = Math.max(seconds, rejection.delay_seconds ?? 0)
    }
    // The plain rejection lacks the error, but it is repeated until the connection is back.
    await this.#calls
      .ask('queue_job_fail', { ...rejection, error: report })
      .catch(() => this.#settle('queue_nack', rejection))
  }

  /**
   * Returns the hints for the diagnosis that go with a message's rejection: the stack frame in
   * which its handler threw, and the innermost cause of the error.
   */
  #hintsOf(thrown: unknown): { readonly frame?: string; readonly cause?: string } {
    const frame = frameOf(storedError(thrown))
    const shown = innermostCause(thrown)
    const { errors } = this.#calls.log
    // The node gets only the message of this error, and a strict form needs its class and its code.
    const cause = errors?.isStrict
      ? errors.text(errorLine(thrown), thrown)
      : !Object.is(shown, thrown) && errorLine(shown)
    return { ...(frame && { frame }), ...(cause && { cause }) }
  }

  /** Acknowledges a job with its result, together with the others of this turn. */
  complete(job: JobMessage<T>, completion: Completion, hasKey: boolean): void {
    const { result, work } = completion
    if (job.isOver)
      return void this.letGo(work, hasKey && job.fate === 'withdrawn').then(() => this.#end(work))
    const characters = COMPLETION_CHARACTERS + work.messageId.length + result.text.length
    if (this.#completedCharacters + characters > COMPLETION_CHARACTERS_MAX) this.#sendCompletions()
    this.#completedCharacters += characters
    if (this.#completed.push(completion) === 1) queueMicrotask(() => this.#sendCompletions())
  }

  #sendCompletions(): void {
    const done = this.#completed
    if (done.length === 0) return
    this.#completed = []
    this.#completedCharacters = 0
    // A request has one reply, which would wait for the slowest lookup of an encryption key.
    for (const batch of byEncryptionKey(done)) void this.#completeAll(batch)
  }

  /** Never rejects. */
  async #completeAll(done: readonly Completion[]): Promise<void> {
    if (done.length === 1) await this.#completeAlone(done[0] as Completion, false)
    else await this.#completeTogether(done)
    for (const { work } of done) this.#end(work)
  }

  #completeAlone({ result, work }: Completion, isRepeated: boolean): Promise<void> {
    const { attempt, messageId: job_id, token } = work
    return this.#settle('queue_job_complete', { job_id, attempt, token, result }, isRepeated)
  }

  /** Completes jobs in one request if possible, or else individually. */
  async #completeTogether(done: readonly Completion[]): Promise<void> {
    try {
      const messages = done.map(({ result, work }) =>
        withToken([work.messageId, work.attempt, result.text], work),
      )
      const answer = await this.#calls.ask('queue_job_complete_many', { messages })
      for (const id of (answer as { readonly not_acknowledged: string[] }).not_acknowledged)
        this.#logDroppedResult(id)
    } catch (error) {
      if (hasQueueFailed(error)) return void this.#calls.report(error)
      await Promise.all(done.map((one) => this.#completeAlone(one, isConnectionError(error))))
    }
  }

  /**
   * Acknowledges the messages handled in this turn of the event loop. The consumer keeps receiving
   * in the meantime.
   */
  #acknowledge(): void {
    const done = this.#handled
    if (done.length === 0) return
    this.#handled = []
    void this.#acknowledgeAll(done)
  }

  /** Acknowledges messages in one request if possible, or else individually. Never rejects. */
  async #acknowledgeAll(done: readonly Work[]): Promise<void> {
    try {
      const messages = done.map((work) => withToken([work.messageId, work.attempt], work))
      const answer = await this.#calls.ask('queue_ack_many', { messages })
      for (const id of (answer as { readonly not_acknowledged: string[] }).not_acknowledged)
        this.#warnLate(id)
    } catch (error) {
      if (hasQueueFailed(error)) void this.#calls.report(error)
      else
        await Promise.all(done.map((one) => this.#acknowledgeAlone(one, isConnectionError(error))))
    }
    for (const work of done) this.#end(work)
  }

  #acknowledgeAlone(
    { attempt, messageId, token }: DeliveryClaim,
    isRepeated: boolean,
  ): Promise<void> {
    return this.#settle('queue_ack', { message_id: messageId, attempt, token }, isRepeated)
  }

  /**
   * Acknowledges a message or returns it to the queue. If the request fails, the queue redelivers
   * the message by itself.
   * @param isRepeated Whether the queue may already have counted an earlier request whose answer
   *   was lost.
   */
  async #settle(
    fun: 'queue_ack' | 'queue_job_complete' | 'queue_nack',
    kwargs: Readonly<Record<string, unknown>>,
    isRepeated = false,
  ): Promise<void> {
    for (let left = SETTLE_ATTEMPTS; left > 0; left--) {
      try {
        const answer = (await this.#calls.ask(fun, kwargs)) as {
          readonly acknowledged?: boolean
        }
        if (answer.acknowledged !== false) return
        const id = kwargs.message_id ?? kwargs.job_id
        if (isRepeated || left < SETTLE_ATTEMPTS) this.#warnUnknown(id)
        else if (fun === 'queue_job_complete') this.#logDroppedResult(id)
        else this.#warnLate(id)
        return
      } catch (error) {
        if (isConnectionError(error)) continue
        if (error instanceof SendBufferFullError) {
          // Nothing was sent, so this does not count. The message is extended meanwhile.
          left++
          await backOff(this.#calls.env, 1)
          continue
        }
        if (!(error instanceof ClientClosedError)) void this.#calls.report(error)
        return
      }
    }
  }

  #warnLate(messageId: unknown): void {
    this.#calls.log.warn(
      problemText('message may be delivered again', this.#calls.queue, messageId),
    )
  }

  /** This is logged as information, not as a warning, because jobs are cancelled on purpose. */
  #logDroppedResult(jobId: unknown): void {
    this.#calls.log.info(problemText('result is dropped', this.#calls.queue, jobId))
  }

  #warnUnknown(messageId: unknown): void {
    this.#calls.log.warn(problemText('acknowledgement may be lost', this.#calls.queue, messageId))
  }
}

function byEncryptionKey(done: readonly Completion[]): Iterable<readonly Completion[]> {
  const keyOf = ({ work }: Completion) => keyIdInToken(work.token ?? '')
  return done.some(keyOf) ? Map.groupBy(done, keyOf).values() : [done]
}

function withToken(entry: unknown[], { token }: DeliveryClaim): unknown[] {
  if (token !== undefined) entry.push(token)
  return entry
}

/**
 * Whether the queue tried and failed, for example because its disk is full. If asked again, it
 * would only answer that it is no longer waiting for these messages.
 */
function hasQueueFailed(error: unknown): boolean {
  return (
    error instanceof RpcError &&
    error.rpcCode === RPC_CODES.executionFailed &&
    !isConnectionError(error)
  )
}
