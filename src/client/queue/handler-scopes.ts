/**
 * Runs the handlers of a queue so that their calls, sends and publications are linked to the queue
 * and, where there is a tracer, continue the trace of the message's sender.
 */
import {
  callerLabel,
  closeScope,
  type Env,
  IS_BROWSER_BUILD,
  isThenable,
  runInScope,
  type Tracer,
  type WorkScope,
  WorkSite,
} from '../../base/index.ts'
import { CommandNotFoundError } from '../errors.ts'
import { processTraced } from '../traced-call.ts'
import type { BatchHandler } from './batch-consumer.ts'
import type { CallFunction } from './queue-sender.ts'
import type { QueuedMessage } from './queued-message.ts'

/** The report costs a call, so it is made only for handlers that take much longer than that. */
const REPORTED_MS_MIN = 5

export interface HandlerScopesDeps {
  readonly env: Pick<Env, 'clock'>
  readonly tracer: Tracer | undefined
  readonly callGraph: boolean
  readonly call: CallFunction
}

export class HandlerScopes {
  readonly #deps: HandlerScopesDeps
  readonly #queue: string
  #site: WorkSite | undefined
  /** False once the node has turned out to be of a release that takes no reports. */
  #isReporting = true

  constructor(deps: HandlerScopesDeps, queue: string) {
    this.#deps = deps
    this.#queue = queue
  }

  single<T>(handle: (message: QueuedMessage<T>) => unknown): typeof handle {
    return (message) => this.#run([message], () => handle(message))
  }

  batch<T>(handle: BatchHandler<T>): BatchHandler<T> {
    return (messages, batch) => this.#run([...messages], () => handle(messages, batch))
  }

  #run(messages: readonly QueuedMessage[], handle: () => unknown): unknown {
    const { callGraph, tracer } = this.#deps
    const work = callGraph && !IS_BROWSER_BUILD ? () => this.#runInScope(messages, handle) : handle
    return tracer === undefined ? work() : processTraced(tracer, this.#queue, messages, work)
  }

  #runInScope(messages: readonly QueuedMessage[], handle: () => unknown): unknown {
    const { env } = this.#deps
    this.#site ??= new WorkSite(callerLabel({ kind: 'message', name: this.#queue }), env)
    const now = env.clock.monotonic
    const startedMs = now()
    const scope: WorkScope = {
      requestId: messages[0]?.messageId,
      site: undefined,
      nested: undefined,
      isFollowed: false,
      startedMs,
      now,
    }
    let result: unknown
    try {
      result = runInScope(scope, this.#site, handle)
    } finally {
      // A scope that the storage does not follow and that has no steps has nothing more to learn.
      if (!isThenable(result) || !(scope.isFollowed || scope.nested)) closeScope(scope)
    }
    if (scope.site === undefined) return result
    // These run before the consumer continues, so the report precedes the acknowledgement.
    const promise = Promise.resolve(result)
    promise.then(
      () => this.#ended(scope, messages, true),
      () => this.#ended(scope, messages, false),
    )
    return promise
  }

  #ended(scope: WorkScope, messages: readonly QueuedMessage[], hasSucceeded: boolean): void {
    closeScope(scope, hasSucceeded)
    const { nested } = scope
    if (nested === undefined || !this.#isReporting) return
    const ms = scope.now() - scope.startedMs
    // A batch shares its calls among its messages, so none of them has an own time.
    const [message] = messages
    if ((hasSucceeded && ms < REPORTED_MS_MIN) || message === undefined || messages.length > 1)
      return
    const kwargs = {
      queue_name: this.#queue,
      message_id: message.messageId,
      nested_ms: nested.unionMs(ms),
      steps: nested.steps,
    }
    this.#deps.call({ kwargs }, 'queue_note_work').catch((error: unknown) => {
      if (error instanceof CommandNotFoundError) this.#isReporting = false
    })
  }
}
