/** Runs a call of the node's own application that passes values instead of frames. */
import { type Command, RawJson, type RpcRequest } from '../../wire/index.ts'
import type { Call, RunningCall } from '../call.ts'
import type { RegisteredFunction } from '../functions/registry.ts'
import type { RunHost } from './run.ts'
import type { RequestSource } from './run-deps.ts'
import { SingleRun } from './single-run.ts'

export interface ValueCall {
  /** The function under which the call is counted and traced. */
  readonly fn: RegisteredFunction
  /** Does the function's work. The arguments have been checked already. */
  run(call: Call): unknown
  /** Receives the result. A failure, or a result that is JSON text, comes as a frame instead. */
  resolve(value: unknown): void
}

export class ValueRun extends SingleRun {
  readonly #call: ValueCall
  /** Holds the result while the request is being answered. */
  readonly #result: unknown[]

  /** @param wrap Returns the given function, or one that also ends the request's span. */
  constructor(
    host: RunHost,
    request: RpcRequest,
    source: RequestSource,
    call: ValueCall,
    respond: (text: string) => void,
    wrap: (respond: (text: string) => void) => (text: string) => void,
  ) {
    const result: unknown[] = []
    const answer = (text: string) => (result.length > 0 ? call.resolve(result[0]) : respond(text))
    super(host, request, source, wrap(answer), host.options.deadlineMs, host.deps.observer)
    this.#call = call
    this.#result = result
  }

  protected override begin(cmd: Command): unknown {
    this.host.targets.demand(cmd, this.source.caller)
    return this.perform(cmd, this.#call.fn, cmd.args, cmd.kwargs)
  }

  protected override invokeHere(
    fn: RegisteredFunction,
    _args: readonly unknown[],
    _kwargs: Readonly<Record<string, unknown>>,
    call: RunningCall,
  ): unknown {
    try {
      return this.#call.run(call)
    } catch (error) {
      this.threw(fn, error)
      throw error
    }
  }

  protected override succeed(cmd: Command, value: unknown): void {
    if (value instanceof RawJson) return super.succeed(cmd, value)
    this.#call.fn.ended++
    this.#result.push(value)
    this.answer('')
  }
}
