/** The calls that one consumer makes to its queue, and how it reports their errors. */

import {
  contained,
  type Env,
  type LogScope,
  loggedMessage,
  loggingFor,
  messageWork,
} from '../../core/base/index.ts'
import type { ContractChecks } from '../../core/client/contract/checks.ts'
import { isPassing, ResultUnknownError } from '../../core/client/errors.ts'
import { consumerId, type ProgramName } from '../../core/wire/browser.ts'
import type { QueueOperationName } from '../wire/browser.ts'
import type { ConsumeOptions } from './consumer-api.ts'
import type { HookSlot } from './hooks/hook-slot.ts'
import type { QueuedMessage } from './queued-message.ts'
import { RunTrace } from './run-traces.ts'
import { withheldHint } from './withheld-hint.ts'

export interface ConsumerDeps {
  readonly env: Env
  /** Identifies the application. It is undefined if that is unknown, as in a browser. */
  readonly program?: ProgramName | undefined
  readonly uniqueId?: (() => string) | undefined
  /** Returns whether the present code runs inside this consumer's handler. */
  isInOwnHandler?(): boolean
  readonly checks?: ContractChecks | undefined
  readonly hookSlot?: HookSlot
  call(
    options: { readonly kwargs: Readonly<Record<string, unknown>>; readonly timeoutMs: number },
    fun: string,
  ): Promise<unknown>
}

/**
 * The timeout of each request. It is set explicitly because the client's default may be shorter
 * than the long poll.
 */
const TIMEOUT_MS = 35_000

export class ConsumerCalls {
  readonly env: Env
  readonly log: LogScope
  readonly queue: string
  readonly subscriberId: string
  readonly #deps: ConsumerDeps
  readonly #onError: ConsumeOptions['onError']

  constructor(deps: ConsumerDeps, queue: string, { onError }: ConsumeOptions) {
    const { env, program } = deps
    this.env = env
    this.log = env.log.scope('client.api')
    this.queue = queue
    this.subscriberId = consumerId(deps.uniqueId?.() ?? env.random.ulid(), program)
    this.#deps = deps
    this.#onError = onError
  }

  ask(
    fun: QueueOperationName,
    kwargs: Readonly<Record<string, unknown>>,
    timeoutMs = TIMEOUT_MS,
  ): Promise<unknown> {
    const ids = { queue_name: this.queue, subscriber_id: this.subscriberId }
    return this.#deps.call({ kwargs: { ...ids, ...kwargs }, timeoutMs }, fun)
  }

  /** Calls a function that takes no subscriber id. */
  askQueue(fun: string, kwargs: Readonly<Record<string, unknown>>): Promise<unknown> {
    const named = { queue_name: this.queue, ...kwargs }
    return this.#deps.call({ kwargs: named, timeoutMs: TIMEOUT_MS }, fun)
  }

  /** Passes an error to `onError`, or else logs it. Never rejects. */
  async report(error: unknown, message?: QueuedMessage): Promise<void> {
    const onError = this.#onError
    const sent = message && messageWork(this.queue, message.messageId, message.headers, this.env)
    const work = sent && { ...sent, traceKey: RunTrace.of(message)?.key ?? sent.traceKey }
    try {
      if (onError !== undefined)
        await contained(() => loggingFor(work, () => onError(error, message)))
      else if (message !== undefined) loggingFor(work, () => this.#logFailure(error, message))
      // Log only the error's message, because the stack of a remote error shows only this client,
      // and the next attempt may fail in the same way.
      else this.log.error(`consumer of queue ${this.queue}: ${loggedMessage(this.log, error)}`)
    } catch (other) {
      this.log.error('onError failed', other)
    }
  }

  #logFailure(error: unknown, { messageId }: QueuedMessage): void {
    const hint = withheldHint(this.log, `queue dead-letters ${this.queue}`)
    this.log.error(`consumer of queue ${this.queue} failed on ${messageId}${hint}`, error)
  }
}

/**
 * Returns whether a request failed because of a connection problem, from which the client recovers
 * by itself.
 */
export function isConnectionError(error: unknown): boolean {
  return isPassing(error) || error instanceof ResultUnknownError
}
