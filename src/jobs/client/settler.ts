/**
 * Tells the queue how each message of a consumer has ended. It acknowledges messages and completes
 * jobs in batches, gives failed ones back, and falls back to what older releases understand.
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
import { lacksJobs } from './job-followers.ts'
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
/** How long a consumer does without a function that a node has refused. */
const UPGRADE_CHECK_MS = 60_000

export class Settler<T> {
  readonly #calls: ConsumerCalls
  readonly #options: ConsumeOptions
  readonly #end: (work: Work) => void
  /** The messages handled in this turn of the event loop, which are acknowledged together. */
  #handled: Work[] = []
  /** The jobs that were completed in this turn, and the size of their results. */
  #completed: Completion[] = []
  #completedCharacters = 0
  #canCompleteMany = true
  /** Until this monotonic time, failed jobs are rejected without their stack traces. */
  #sendsErrorsFromMs = Number.NEGATIVE_INFINITY
  #hints: RejectionHints | undefined
  /** Nodes of older releases accept acknowledgements only one at a time. */
  #canAcknowledgeMany = true
  #hasWarnedOfRetryAfter = false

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
      this.#hints ??= new RejectionHints(this.#calls)
      const hints = this.#hints
      return this.#settle('queue_nack', rejection, false, () => hints.reject(rejection, error))
    }
    const { clock, random } = this.#calls.env
    const nowMs = clock.wall() * 1000
    const { flags } = this.#calls
    const askedMs = flags?.waitsForRetryAfter ? retryAfterMs(error, nowMs, flags) : 0
    if (!flags?.waitsForRetryAfter && retry?.requeue !== false) this.#warnOfRetryAfter(error, nowMs)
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
    if (!(await this.#failJob(rejection, report))) await this.#settle('queue_nack', rejection)
  }

  /** Rejects a job together with its error. Resolves with false if `queue_nack` must do it. */
  async #failJob(
    rejection: Readonly<Record<string, unknown>>,
    error: JobFailureReport,
  ): Promise<boolean> {
    const { clock } = this.#calls.env
    if (clock.monotonic() < this.#sendsErrorsFromMs) return false
    try {
      await this.#calls.ask('queue_job_fail', { ...rejection, error })
      return true
    } catch (refusal) {
      // A node of an earlier release lacks the function, or does not grant it to a consumer.
      const isForbidden = refusal instanceof RpcError && refusal.rpcCode === RPC_CODES.forbidden
      if (isForbidden || lacksJobs(refusal))
        this.#sendsErrorsFromMs = clock.monotonic() + UPGRADE_CHECK_MS
      return false
    }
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
    const batches = this.#calls.flags?.passesSlowKeyLookups ? byEncryptionKey(done) : [done]
    for (const batch of batches) void this.#completeAll(batch)
  }

  /** Completes jobs in one request if possible, or else individually. Never rejects. */
  async #completeAll(done: readonly Completion[]): Promise<void> {
    const isBatch = done.length > 1 && this.#canCompleteMany
    if (!isBatch || !(await this.#completeTogether(done))) {
      const isRepeated = isBatch && this.#canCompleteMany
      await Promise.all(done.map((one) => this.#completeAlone(one, isRepeated)))
    }
    for (const { work } of done) this.#end(work)
  }

  #completeAlone({ result, work }: Completion, isRepeated = false): Promise<void> {
    const { attempt, messageId: job_id, token } = work
    return this.#settle('queue_job_complete', { job_id, attempt, token, result }, isRepeated)
  }

  /** Resolves with false if the jobs must be completed individually instead. */
  async #completeTogether(done: readonly Completion[]): Promise<boolean> {
    try {
      const messages = done.map(({ result, work }) =>
        withToken([work.messageId, work.attempt, result.text], work),
      )
      const answer = await this.#calls.ask('queue_job_complete_many', { messages })
      for (const id of (answer as { readonly not_acknowledged: string[] }).not_acknowledged)
        this.#logDroppedResult(id)
      return true
    } catch (error) {
      if (isConnectionError(error) || error instanceof SendBufferFullError) return false
      if (hasQueueFailed(error) && !lacksJobs(error)) {
        void this.#calls.report(error)
        return true
      }
      this.#canCompleteMany = false
      return false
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
    const areSettled = this.#canAcknowledgeMany && (await this.#acknowledgeTogether(done))
    // If the node supports batch acknowledgements, the failed request may already have been
    // counted. If it does not, nothing was counted.
    const isRepeated = this.#canAcknowledgeMany
    if (!areSettled) await Promise.all(done.map((work) => this.#acknowledgeAlone(work, isRepeated)))
    for (const work of done) this.#end(work)
  }

  #acknowledgeAlone(
    { attempt, messageId, token }: DeliveryClaim,
    isRepeated = false,
  ): Promise<void> {
    return this.#settle('queue_ack', { message_id: messageId, attempt, token }, isRepeated)
  }

  /**
   * Acknowledges messages in one request. Resolves with false if they must be acknowledged
   * individually instead, which is harmless for any that were already acknowledged.
   */
  async #acknowledgeTogether(done: readonly Work[]): Promise<boolean> {
    try {
      const messages = done.map((work) => withToken([work.messageId, work.attempt], work))
      const { not_acknowledged: late } = (await this.#calls.ask('queue_ack_many', {
        messages,
      })) as {
        readonly not_acknowledged: readonly string[]
      }
      for (const messageId of late) this.#warnLate(messageId)
      return true
    } catch (error) {
      if (isConnectionError(error)) return false
      // The queue tried and failed, for example because its disk is full. If asked again, it would
      // only answer that it is no longer waiting for these messages.
      if (hasQueueFailed(error)) {
        void this.#calls.report(error)
        return true
      }
      this.#canAcknowledgeMany = false
      return false
    }
  }

  /**
   * Acknowledges a message or returns it to the queue. If the request fails, the queue redelivers
   * the message by itself.
   * @param isRepeated Whether the queue may already have counted an earlier request whose answer
   *   was lost.
   * @param ask Makes the request, if it takes more than a plain call.
   */
  async #settle(
    fun: 'queue_ack' | 'queue_job_complete' | 'queue_nack',
    kwargs: Readonly<Record<string, unknown>>,
    isRepeated = false,
    ask = () => this.#calls.ask(fun, kwargs),
  ): Promise<void> {
    for (let left = SETTLE_ATTEMPTS; left > 0; left--) {
      try {
        const answer = (await ask()) as {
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
        // The job is now on a node whose release has no jobs. There it is an ordinary message.
        if (fun === 'queue_job_complete' && lacksJobs(error))
          return this.#settle('queue_ack', { message_id: kwargs.job_id, attempt: kwargs.attempt })
        if (!(error instanceof ClientClosedError)) void this.#calls.report(error)
        return
      }
    }
  }

  #warnOfRetryAfter(error: unknown, nowMs: number): void {
    if (this.#hasWarnedOfRetryAfter || retryAfterMs(error, nowMs) === 0) return
    this.#hasWarnedOfRetryAfter = true
    this.#calls.log.warn(problemText('Retry-After is ignored', this.#calls.queue))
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

function hasQueueFailed(error: unknown): boolean {
  return error instanceof RpcError && error.rpcCode === RPC_CODES.executionFailed
}

const UNKNOWN_HINT = /unexpected keyword argument '(?:cause|frame)'/

interface TakenHints {
  readonly takes_cause?: boolean
  readonly takes_frame?: boolean
}

/**
 * Adds two hints for the diagnosis to a message's rejection: the stack frame in which its handler
 * threw, and the innermost cause of the error. Earlier releases refuse these arguments, so each is
 * sent only while the node says that it takes it. The first cause is sent without that promise,
 * because it may be the only one, and a refusal merely costs a second request.
 */
class RejectionHints {
  readonly #calls: ConsumerCalls
  /** What the answer to the latest rejection has said. */
  #taken: TakenHints = { takes_cause: true }

  constructor(calls: ConsumerCalls) {
    this.#calls = calls
  }

  /** Calls `queue_nack`, and returns its answer. */
  async reject(kwargs: Readonly<Record<string, unknown>>, thrown: unknown): Promise<unknown> {
    const frame = this.#taken.takes_frame && frameOf(storedError(thrown))
    const shown = this.#taken.takes_cause ? innermostCause(thrown) : thrown
    const { errors } = this.#calls.log
    // The node gets only the message of this error, and a strict form needs its class and its code.
    const cause =
      errors?.isStrict && this.#taken.takes_cause
        ? errors.text(errorLine(thrown), thrown)
        : !Object.is(shown, thrown) && errorLine(shown)
    try {
      const hinted = { ...kwargs, ...(frame && { frame }), ...(cause && { cause }) }
      this.#taken = (await this.#calls.ask('queue_nack', hinted)) as TakenHints
    } catch (error) {
      if (!UNKNOWN_HINT.test(describeThrown(error).message)) throw error
      // The node runs an earlier release.
      this.#taken = (await this.#calls.ask('queue_nack', kwargs)) as TakenHints
    }
    return this.#taken
  }
}
