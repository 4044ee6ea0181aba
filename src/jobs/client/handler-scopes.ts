/**
 * Runs the handlers of a queue so that their calls, sends and publications are linked to the queue
 * and, where there is a tracer, continue the trace of the message's sender.
 */
import type { Env, Tracer } from '../../core/base/index.ts'
import { processTraced } from '../../core/client/traced-call.ts'
import type { BatchHandler } from './batch-consumer.ts'
import { HandlerReports } from './handler-reports.ts'
import type { CallFunction } from './queue-sender.ts'
import type { QueuedMessage } from './queued-message.ts'

export interface HandlerScopesDeps {
  readonly env: Pick<Env, 'clock'>
  readonly tracer: Tracer | undefined
  readonly callGraph: boolean
  readonly call: CallFunction
}

export class HandlerScopes {
  readonly #deps: HandlerScopesDeps
  readonly #queue: string
  #reports: HandlerReports | undefined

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
    const work = callGraph ? () => this.#runInScope(messages, handle) : handle
    return tracer === undefined ? work() : processTraced(tracer, this.#queue, messages, work)
  }

  #runInScope(messages: readonly QueuedMessage[], handle: () => unknown): unknown {
    this.#reports ??= new HandlerReports(this.#deps, this.#queue)
    return this.#reports.run(messages, handle)
  }
}
