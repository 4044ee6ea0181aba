/** Requests of one command, by far the most frequent ones: they need no graph and no levels. */
import { isThenable, type TraceSpan } from '../../base/index.ts'
import {
  type Command,
  encodeJson,
  encodeSingleResult,
  RawJson,
  type RpcErrorObject,
  type RpcRequest,
  remoteFailure,
} from '../../wire/index.ts'
import type { RemoteOutcome } from '../forwarding/command-targets.ts'
import { type RequestSource, Run, type RunHost } from './run.ts'

/**
 * A command that is aborted after this share of its time was too slow: messages take their time
 * both ways.
 */
const EXPIRED_SHARE = 0.95
/** A command that takes longer may have kept all others waiting. */
const LONG_MS = 1_000
/** How every implementation prints the failure of a function that ran on another node. */
const FAILURE_START = '{"error"'
/** The command is on its way to another node, and the run gets its outcome without a promise. */
const SENT = Symbol('sent')

/** Receives the outcome of a command that ran for another node. */
export interface CommandOutcome {
  succeeded(resultText: string): void
  failed(error: unknown, object: RpcErrorObject): void
}

abstract class OneCommandRun extends Run {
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

  #await(cmd: Command, outcome: PromiseLike<unknown>): void {
    Promise.resolve(outcome).then(
      (value) => {
        if (!this.answered) this.succeed(cmd, value)
      },
      (error: unknown) => this.rejected(this.begun, error),
    )
  }

  /** The function's result, a promise of it, or {@link SENT}. */
  protected abstract begin(cmd: Command): unknown
  protected abstract succeed(cmd: Command, value: unknown): void
}

/** One command whose result is the whole answer to a client. */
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
      this.answer(encodeSingleResult(this.request.u, cmd.name, encodeJson(value)))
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

/** One command for another node, which gets the outcome instead of a response. */
export class CommandRun extends OneCommandRun {
  readonly #outcome: CommandOutcome
  /** Aborted by the node that requested it. */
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

  protected succeed({ fun }: Command, value: unknown): void {
    if (this.begun !== undefined) this.begun.ended++
    let text: string
    try {
      text = encodeJson(value)
    } catch (error) {
      this.fail(error)
      return
    }
    this.answer('')
    const { env, remoteCommands } = this.host.deps
    const ranMs = env.clock.monotonic() - this.startedMs
    if (ranMs >= LONG_MS) remoteCommands?.tookLong(fun, ranMs)
    this.#outcome.succeeded(text)
  }

  /** The other node stops waiting a moment before the time is over here. */
  override drop(reason: string): void {
    const ranMs = this.host.deps.env.clock.monotonic() - this.startedMs
    if (ranMs >= this.limitMs * EXPIRED_SHARE) this.reportExpired()
    super.drop(reason)
  }

  protected override answerFailure(error: unknown, object: RpcErrorObject): void {
    this.answer('')
    this.#outcome.failed(error, object)
    const { env, remoteCommands } = this.host.deps
    const ranMs = env.clock.monotonic() - this.startedMs
    remoteCommands?.failed(this.request, this.source.caller, ranMs, error)
  }
}

function ignoreText(): void {}
