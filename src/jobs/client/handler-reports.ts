/** Runs each handler of a queue in a scope, and reports to the node what it has done. */
import {
  type AwaitedJob,
  type Cancel,
  type ClaimRecorder,
  callerLabel,
  claimsOf,
  closeScope,
  depthIn,
  type Env,
  isThenable,
  type NestedWork,
  runInScope,
  TokenBucket,
  type Tracer,
  traceKeyOfBatch,
  traceKeyOfMessage,
  type WorkScope,
  WorkSite,
} from '../../core/base/index.ts'
import { processTraced } from '../../core/client/traced-call.ts'
import { attributesOfScope, type CaseAttribute, workflowOfQueue } from '../../core/wire/browser.ts'
import type { BatchHandler } from './batch-consumer.ts'
import type { CallFunction } from './queue-sender.ts'
import { HandledMessage, type QueuedMessage } from './queued-message.ts'
import { RunTrace } from './run-traces.ts'

export class HandlerScope implements WorkScope {
  readonly requestId: string | undefined
  readonly startedMs: number
  readonly now: () => number
  site: WorkSite | undefined
  nested: NestedWork | undefined
  attributes: WorkScope['attributes']
  isFollowed = false
  cell: WorkScope['cell'] = undefined
  /** A worker sets it for the delivery that ends a run. */
  describeRun: (() => CaseAttribute[]) | undefined
  endClaim: Cancel | undefined
  readonly #queue: string
  readonly #messages: readonly QueuedMessage[]
  #traceKey: string | undefined

  constructor(queue: string, messages: readonly QueuedMessage[], now: () => number) {
    this.requestId = messages[0]?.messageId
    this.startedMs = now()
    this.now = now
    this.#queue = queue
    this.#messages = messages
  }

  get traceKey(): string | undefined {
    this.#traceKey ??= this.#findTraceKey()
    return this.#generationKey ?? this.#traceKey
  }

  get traceDepth(): number {
    if (this.#generationKey !== undefined) return 1
    return this.#messages.reduce(
      (max, one) => Math.max(max, depthIn(one.headers?.tracestate) ?? 1),
      1,
    )
  }

  get #generationKey(): string | undefined {
    return RunTrace.of(this.#messages[0])?.key
  }

  get job(): AwaitedJob | undefined {
    if (this.#messages.length !== 1) return undefined
    return { queue: this.#queue, id: this.requestId as string }
  }

  #findTraceKey(): string | undefined {
    const [first, ...others] = this.#messages.map(({ headers, messageId }) =>
      traceKeyOfMessage(this.#queue, messageId, headers?.traceparent),
    )
    return others.every((key) => key === first)
      ? first
      : traceKeyOfBatch(this.#queue, `${this.requestId}`)
  }
}

/** The report costs a call, so it is made only for handlers that take much longer than that. */
const REPORTED_MS_MIN = 5
/** Nodes keep only a sample, so a busy consumer describes only some successes and some failures. */
const DESCRIBING_RATE = { ratePerSecond: 20, burst: 100 }

class HandlerReports {
  readonly #call: CallFunction
  readonly #now: () => number
  readonly #queue: string
  readonly #isOfRuns: boolean
  readonly #site: WorkSite
  readonly #claims: ClaimRecorder | undefined
  readonly #successes: TokenBucket
  readonly #failures: TokenBucket
  /** Once a handler has set an attribute, the lack of one says something too. */
  #hasAttributes = false

  constructor({ call, env }: HandlerScopesDeps, queue: string) {
    this.#call = call
    this.#now = env.clock.monotonic
    this.#queue = queue
    this.#isOfRuns = workflowOfQueue(queue) !== undefined
    this.#site = new WorkSite(callerLabel({ kind: 'message', name: queue }), env)
    this.#claims = claimsOf(env)
    this.#successes = new TokenBucket(env.clock, DESCRIBING_RATE)
    this.#failures = new TokenBucket(env.clock, DESCRIBING_RATE)
  }

  run(messages: readonly QueuedMessage[], handle: () => unknown): unknown {
    const scope = new HandlerScope(this.#queue, messages, this.#now)
    let result: unknown
    try {
      result = runInScope(scope, this.#site, handle)
    } catch (error) {
      this.#ended(scope, messages, { error })
      throw error
    }
    const isDescribed = this.#isOfRuns || this.#hasAttributes || scope.attributes !== undefined
    // A scope that the storage does not follow and that has no steps has nothing more to learn,
    // unless a node lists the running handlers.
    if (!isThenable(result) || !(scope.isFollowed || scope.nested || isDescribed || this.#claims)) {
      if (isDescribed) this.#ended(scope, messages, undefined)
      else closeScope(scope)
      return result
    }
    const job = { kind: 'job', name: this.#queue, id: scope.requestId ?? '' } as const
    scope.endClaim = this.#claims?.begin(scope, 'hold', job)
    HandledMessage.whenGivenUp(messages[0], scope.endClaim)
    // These run before the consumer continues, so the report precedes the acknowledgement.
    const promise = Promise.resolve(result)
    promise.then(
      () => this.#ended(scope, messages, undefined),
      (error: unknown) => this.#ended(scope, messages, { error }),
    )
    return promise
  }

  #ended(
    scope: HandlerScope,
    messages: readonly QueuedMessage[],
    failure: { readonly error: unknown } | undefined,
  ): void {
    scope.endClaim?.()
    closeScope(scope, failure === undefined)
    // A batch shares its calls among its messages, so none of them has an own time.
    const [message] = messages
    if (message === undefined || messages.length > 1) return
    const { nested } = scope
    this.#hasAttributes ||= scope.attributes !== undefined
    const isDescribed = this.#isOfRuns ? scope.describeRun !== undefined : this.#hasAttributes
    // A handler without attributes or nested work costs no further request. If it fails, its
    // rejection carries the stack frame.
    if (nested === undefined && !isDescribed) return
    const ms = scope.now() - scope.startedMs
    const hasSteps = nested !== undefined && (failure !== undefined || ms >= REPORTED_MS_MIN)
    const wantsAttributes = isDescribed || (failure !== undefined && !this.#isOfRuns)
    // Whether a case is described must not depend on its steps, or the sample would not be fair.
    const bucket = failure ? this.#failures : this.#successes
    const hasAttributes = wantsAttributes && bucket.tryTake()
    if (!hasSteps && !hasAttributes) return
    const kwargs = {
      queue_name: this.#queue,
      message_id: message.messageId,
      nested_ms: nested?.unionMs(ms) ?? 0,
      steps: nested?.listed() ?? [],
      ...(hasAttributes && { attributes: attributesOf(scope, failure?.error) }),
    }
    // A lost report costs only some measurements.
    this.#call({ kwargs }, 'queue_note_work').catch(() => {})
  }
}

function attributesOf(scope: HandlerScope, error: unknown): CaseAttribute[] {
  const attributes = attributesOfScope(scope, error)
  if (scope.describeRun === undefined) return attributes
  return [...scope.describeRun(), ...attributes.filter(({ source }) => source === 'code')]
}

export interface HandlerScopesDeps {
  readonly env: Pick<Env, 'clock'>
  readonly tracer: Tracer | undefined
  readonly callGraph: boolean
  readonly call: CallFunction
}

/**
 * Runs the handlers of a queue so that their calls, sends and publications are linked to the queue
 * and, where there is a tracer, continue the trace of the message's sender.
 */
export class HandlerScopes {
  readonly #deps: HandlerScopesDeps
  readonly #queue: string
  readonly #isOfWorker: boolean
  #reports: HandlerReports | undefined

  /** @param isOfWorker Whether the handler is that of a workflow, which enters its own trace. */
  constructor(deps: HandlerScopesDeps, queue: string, isOfWorker = false) {
    this.#isOfWorker = isOfWorker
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
    const work = callGraph ? () => this.#runInScope(messages, handle) : handle
    if (this.#isOfWorker)
      return RunTrace.around(tracer, this.#queue, messages[0] as QueuedMessage, work)
    return tracer === undefined ? work() : processTraced(tracer, this.#queue, messages, work)
  }

  #runInScope(messages: readonly QueuedMessage[], handle: () => unknown): unknown {
    this.#reports ??= new HandlerReports(this.#deps, this.#queue)
    return this.#reports.run(messages, handle)
  }
}
