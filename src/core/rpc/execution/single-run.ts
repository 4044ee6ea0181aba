/**
 * Runs requests that have a single command. They are by far the most common, and need no graph or
 * levels.
 */
import { isThenable, type TraceSpan } from '../../base/index.ts'
import { SLOW_CALL_MS } from '../../telemetry/index.ts'
import {
  type Command,
  encodeJson,
  encodeSingleResult,
  RawJson,
  type RpcErrorObject,
  type RpcRequest,
  remoteFailure,
} from '../../wire/index.ts'
import type { CalledFunction, RunningCall } from '../call.ts'
import type { RemoteOutcome } from '../forwarding/command-targets.ts'
import { RequestRun, type RunHost } from './run.ts'
import type { RequestSource } from './run-deps.ts'

/**
 * A command that is aborted after this fraction of its timeout counts as timed out. The margin
 * allows for network latency in both directions.
 */
const EXPIRED_SHARE = 0.95
/** In every implementation, the JSON of a failure on another node starts with this text. */
const FAILURE_START = '{"error"'
/**
 * Signals that the command was sent to another node, and that the run gets its outcome through a
 * callback instead of a promise.
 */
const SENT = Symbol('sent')

/** Receives the outcome of a command that ran for another node. */
export interface CommandOutcome {
  succeeded(resultText: string): void
  failed(error: unknown, object: RpcErrorObject): void
}

abstract class OneCommandRun extends RequestRun {
  start(): void {
    const cmd = this.request.cmds[0] as Command
    try {
      const outcome = this.begin(cmd)
      if (isThenable(outcome)) this.#await(cmd, outcome)
      else if (outcome !== SENT) this.succeed(cmd, outcome)
    } catch (error) {
      this.failToStart(error)
    }
    if (!this.answered) this.wait()
  }

  protected override get endsWithItsCall(): boolean {
    return true
  }

  #await(cmd: Command, outcome: PromiseLike<unknown>): void {
    Promise.resolve(outcome).then(
      (value) => {
        if (!this.answered) this.succeed(cmd, value)
      },
      (error: unknown) => this.rejected(this.begun, error),
    )
  }

  /** Starts the command. Returns the function's result, a promise of it, or {@link SENT}. */
  protected abstract begin(cmd: Command): unknown
  protected abstract succeed(cmd: Command, value: unknown): void
}

/** Runs a single command whose result is the whole answer to a client. */
export class SingleRun extends OneCommandRun implements RemoteOutcome {
  protected begin(cmd: Command): unknown {
    const fn = this.host.targets.find(cmd, this.source.caller)
    if (!('remote' in fn) || fn.start === undefined || this.span !== undefined)
      return this.perform(cmd, fn, cmd.args, cmd.kwargs)
    fn.start(cmd, this.beginCall(cmd, fn), this)
    return SENT
  }

  resolve(value: RawJson): void {
    if (!this.answered) this.succeed(this.request.cmds[0] as Command, value)
  }

  reject(error: Error): void {
    this.fail(error)
  }

  protected succeed(cmd: Command, value: unknown): void {
    try {
      if (this.begun === undefined) this.#noteFailure(value)
      else this.begun.ended++
      const text = encodeJson(value)
      this.resultBytes = text.length
      this.answer(encodeSingleResult(this.request.u, cmd.name, text), text)
    } catch (error) {
      this.fail(error)
    }
  }

  #noteFailure(value: unknown): void {
    if (!(value instanceof RawJson && value.text.startsWith(FAILURE_START))) return
    const failure = remoteFailure(value.parse())
    if (failure !== undefined) this.failedElsewhere(failure)
  }
}

/**
 * Runs a single command for another node, and passes on its outcome instead of a response frame.
 */
export class CommandRun extends OneCommandRun {
  readonly #outcome: CommandOutcome
  /** The span of the execution, if it is traced. The caller of `executeCommand` ends it. */
  readonly #execution: TraceSpan | undefined

  constructor(
    host: RunHost,
    request: RpcRequest,
    source: RequestSource,
    limitMs: number,
    outcome: CommandOutcome,
    execution: TraceSpan | undefined,
  ) {
    super(host, request, source, ignoreText, limitMs, undefined)
    this.#outcome = outcome
    this.#execution = execution
  }

  protected begin(cmd: Command): unknown {
    if (this.#execution === undefined) return this.#performHere(cmd)
    return this.#execution.within(() => this.#performHere(cmd))
  }

  #performHere(cmd: Command): unknown {
    const fn = this.host.targets.findHere(cmd, this.source.caller)
    return this.perform(cmd, fn, cmd.args, cmd.kwargs)
  }

  protected override beginCall(cmd: Command, fn: CalledFunction): RunningCall {
    const call = super.beginCall(cmd, fn)
    call.span = this.#execution
    return call
  }

  protected succeed({ fun }: Command, value: unknown): void {
    if (this.begun !== undefined) this.begun.ended++
    let text: string
    try {
      text = encodeJson(value)
    } catch (error) {
      this.fail(error)
      return
    }
    this.resultBytes = text.length
    this.answer('')
    const { env, tookLong } = this.host.deps
    const ranMs = this.ranMs(this.endedMs ?? env.clock.monotonic())
    if (ranMs >= SLOW_CALL_MS) tookLong?.(fun, ranMs)
    this.#outcome.succeeded(text)
  }

  /**
   * The requesting node gives up shortly before the deadline passes here, so a late abort is
   * reported as a timeout.
   */
  override drop(reason: string): void {
    if (this.timeoutAt(this.host.deps.env.clock.monotonic()) !== undefined) this.reportExpired()
    super.drop(reason)
  }

  protected override timeoutAt(nowMs: number): Error | undefined {
    return nowMs - this.startedMs >= this.limitMs * EXPIRED_SHARE ? this.timeoutError() : undefined
  }

  protected override get isEntry(): boolean {
    return false
  }

  protected override answerFailure(error: unknown, object: RpcErrorObject): void {
    this.answer('')
    this.#outcome.failed(error, object)
  }
}

function ignoreText(): void {}
