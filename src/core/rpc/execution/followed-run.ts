/**
 * Runs requests whose commands wait for external events, or whose caller gets reports before the
 * request ends.
 *
 * A command starts as soon as the results that it refers to and the events that it waits for are
 * available. So no command is held up by what another command needs. As with any other request, the
 * answer holds the results of the last level.
 */
import { isThenable } from '../../base/index.ts'
import {
  type Command,
  encodeRpcResponse,
  floatText,
  NODE_STOPPING,
  RPC_CODES,
  RpcError,
  type RpcErrorObject,
} from '../../wire/index.ts'
import type { RemoteFunction } from '../forwarding/command-targets.ts'
import type { RegisteredFunction } from '../functions/registry.ts'
import type { FollowedStep, Following, Wait, WireUnmetWait } from './following.ts'
import { GraphResults } from './graph-results.ts'
import {
  commandsByName,
  levelsOf,
  type ReferredCommand,
  referencesOf,
  referredCommands,
} from './references.ts'
import { localFunction, type OpenCall, RequestRun } from './run.ts'

export class FollowedRun extends RequestRun {
  readonly #following: Following
  readonly #byName = commandsByName(this.request.cmds)
  readonly #functions = new Map<string, RegisteredFunction | RemoteFunction>()
  readonly #levels = new Map<string, number>()
  readonly #results: GraphResults
  readonly #referredBy: ReferredCommand
  /**
   * For each command that has not started, the names of the results and events that it still needs.
   */
  readonly #needed = new Map<string, Set<string>>()
  readonly #unmet = new Map<string, Wait>()
  #unfinished = new Set<string>()
  #begun: Wait[] = []
  #hasEnded = false
  /** The time from the start of the request until the latest awaited event arrived. */
  #waitedMs = 0

  constructor(following: Following, ...run: ConstructorParameters<typeof RequestRun>) {
    super(...run)
    this.#following = following
    this.reporters = following
    this.#referredBy = referredCommands([...this.#byName.keys(), ...following.waits.keys()])
    this.#results = new GraphResults(this.host, this.request.u, this.#referredBy)
  }

  start(): void {
    try {
      for (const [{ name }, fn] of this.findAll(this.#byName.values()))
        this.#functions.set(name, fn)
      for (const [level, cmds] of levelsOf(this.#byName).entries())
        for (const { name } of cmds) this.#levels.set(name, level)
      this.#unfinished = new Set(this.#byName.keys())
      for (const [name, cmd] of this.#byName)
        this.#needed.set(name, referencesOf(cmd, this.#referredBy))
      for (const [name, wait] of this.#following.waits) this.#await(name, wait)
      this.#startReady()
      if (this.#unfinished.size === 0) this.#succeed()
    } catch (error) {
      this.failToStart(error)
    }
    if (!this.answered) this.wait()
  }

  #await(name: string, wait: Wait): void {
    this.#needed.get(wait.command)?.add(name)
    this.#unmet.set(name, wait)
    this.#begun.push(wait)
    wait.begin().then(
      (value) => this.#continue(() => this.#arrived(name, wait, value)),
      (error: unknown) => this.fail(error),
    )
  }

  #arrived(name: string, { command }: Wait, value: unknown): void {
    const text = this.#results.keep(name, value, false)
    this.#unmet.delete(name)
    this.#waitedMs = this.host.deps.env.clock.monotonic() - this.startedMs
    this.#reportStep({
      stage: 'resolved',
      name,
      command,
      level: this.#levels.get(command) ?? 0,
      text,
    })
    this.#provide(name)
  }

  /** Continues after an asynchronous step, unless the request has failed in the meantime. */
  #continue(step: () => void): void {
    if (this.answered) return
    try {
      step()
      this.#startReady()
      if (this.#unfinished.size === 0) this.#succeed()
    } catch (error) {
      this.fail(error)
    }
  }

  protected override get waitedMs(): number {
    return this.#waitedMs
  }

  #provide(name: string): void {
    for (const needed of this.#needed.values()) needed.delete(name)
  }

  /** Starts every command whose inputs are ready, and repeats until no more can start. */
  #startReady(): void {
    for (let hasStarted = true; hasStarted && !this.answered;) {
      hasStarted = false
      for (const [name, needed] of this.#needed) {
        if (needed.size > 0) continue
        this.#needed.delete(name)
        hasStarted = true
        this.#run(this.#byName.get(name) as Command)
      }
    }
  }

  #run(cmd: Command): void {
    const { args, kwargs } = this.#results.argumentsOf(cmd)
    this.#reportCommandStep('command_started', cmd, null)
    const outcome = this.perform(
      cmd,
      this.#functions.get(cmd.name) as RegisteredFunction | RemoteFunction,
      args,
      kwargs,
    )
    if (!isThenable(outcome)) return this.#completed(cmd, outcome)
    Promise.resolve(outcome).then(
      (value) => this.#continue(() => this.#completed(cmd, value)),
      (error: unknown) => this.rejected(localFunction(this.#functions.get(cmd.name)), error),
    )
  }

  #completed(cmd: Command, value: unknown): void {
    const fn = localFunction(this.#functions.get(cmd.name))
    if (fn !== undefined) fn.ended++
    // A failure on another node must fail the request. Otherwise the events that the failed
    // function waited for would count as consumed.
    const text = this.forCommand(cmd, () => this.#results.keep(cmd.name, value, fn === undefined))
    this.#unfinished.delete(cmd.name)
    this.#reportCommandStep('command_completed', cmd, text)
    this.#provide(cmd.name)
  }

  #reportCommandStep(stage: FollowedStep['stage'], { name }: Command, text: string | null): void {
    this.#reportStep({ stage, name, command: name, level: this.#levels.get(name) ?? 0, text })
  }

  #reportStep(step: FollowedStep): void {
    this.#following.onStep?.(step)
  }

  protected override unfinished(): readonly Command[] {
    return this.request.cmds.filter(
      ({ name }) =>
        this.#unfinished.has(name) &&
        !this.#needed.has(name) &&
        localFunction(this.#functions.get(name)) !== undefined,
    )
  }

  /**
   * The start time of each call is not recorded. The arrival of the latest awaited event is used as
   * the earliest possible start.
   */
  override openCalls(): readonly OpenCall[] {
    return this.unfinished().map(({ name }) => ({
      fn: this.#functions.get(name) as RegisteredFunction,
      startedMs: this.startedMs + this.waitedMs,
    }))
  }

  #succeed(): void {
    const last = Math.max(0, ...this.#levels.values())
    const names = [...this.#byName.keys()].filter((name) => this.#levels.get(name) === last)
    const results = new Map(names.map((name) => [name, this.#results.texts.get(name) as string]))
    const ends = this.#begun.splice(0).flatMap((wait) => wait.end(true) ?? [])
    const respond = (): void => {
      if (!this.answered) this.answer(encodeRpcResponse(this.request.u, results, [], null))
    }
    if (ends.length === 0) respond()
    else void Promise.allSettled(ends).then(respond)
  }

  override get mayBeEndless(): boolean {
    return this.isStreaming || this.#isWaiting
  }

  /** Whether all commands still wait for events. */
  get #isWaiting(): boolean {
    return this.#needed.size >= this.#byName.size
  }

  /**
   * A request that is still waiting has run nothing. It is refused in a way that lets its caller
   * retry on another node.
   */
  override stop(): void {
    if (this.answered || !this.#isWaiting) return super.stop()
    const details = `${NODE_STOPPING}; retry after 1 s`
    const refusal = { code: RPC_CODES.overloaded, message: 'overloaded', details }
    this.failAs(new RpcError(refusal), refusal)
  }

  override expire(): void {
    const unmet = [...this.#unmet].map(
      ([name, wait]): WireUnmetWait => ({
        name,
        command: wait.command,
        waited_for: wait.what,
        saw: wait.seen(),
      }),
    )
    if (unmet.length === 0) return super.expire()
    this.host.deps.errors.timedOut()
    this.fail(
      new RpcError({
        code: RPC_CODES.timedOut,
        message: `RPC execution timed out after ${floatText(this.limitMs / 1000)} seconds`,
        details: unmet
          .map(({ saw, waited_for }) => `waited for ${waited_for}, and saw ${saw}`)
          .join('; '),
        explanation: { waits: unmet },
      }),
    )
  }

  protected override answerFailure(error: unknown, object: RpcErrorObject): void {
    this.#releaseWaits()
    super.answerFailure(error, object)
  }

  override drop(reason: string): void {
    this.#releaseWaits()
    super.drop(reason)
    this.#end()
  }

  protected override answer(text: string): void {
    super.answer(text)
    this.#end()
  }

  #releaseWaits(): void {
    for (const wait of this.#begun.splice(0)) void wait.end(false)
  }

  #end(): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    this.#following.onEnd()
  }
}
