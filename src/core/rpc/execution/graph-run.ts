/**
 * Runs requests that have several commands. It resolves references, orders the commands into
 * levels, and runs the commands of each level concurrently.
 */
import { isThenable, type TraceSpan } from '../../base/index.ts'
import {
  type Command,
  type ExecutionSummary,
  encodeIntermediateResult,
  encodeRpcResponse,
  type IntermediateResult,
} from '../../wire/index.ts'
import type { RemoteFunction } from '../forwarding/command-targets.ts'
import type { RegisteredFunction } from '../functions/registry.ts'
import { commandSpan } from '../spans.ts'
import { GraphResults } from './graph-results.ts'
import { commandsByName, levelsOf, referencesOf, referredCommands } from './references.ts'
import { isTracked, localFunction, type OpenCall, RequestRun } from './run.ts'

/**
 * How many characters of results and references one request may process before it yields to other
 * requests. This amounts to a few milliseconds of work.
 */
const TURN_CHARACTERS_MAX = 1024 * 1024

/**
 * Runs a request whose commands may refer to each other, or that asks for intermediate results or
 * timings.
 */
export class GraphRun extends RequestRun {
  readonly #tracked = isTracked(this.request)
  #levels: readonly (readonly Command[])[] = []
  readonly #functions = new Map<Command, RegisteredFunction | RemoteFunction>()
  #levelIndex = -1
  #levelStartedMs = 0
  #pending = 0
  #levelResults = new Map<string, string>()
  readonly #levelTimes: number[] = []
  readonly #records: IntermediateResult[] = []
  #commandsRun = 0
  /** The number of characters that had been processed when the run last yielded. */
  #spentAtLastYield = 0
  /** The spans of the commands that have started, if the request is traced. */
  readonly #spans = new Map<string, TraceSpan>()
  readonly #byName = commandsByName(this.request.cmds)
  readonly #referredBy = referredCommands(this.#byName.keys())
  readonly #results = new GraphResults(this.host, this.request.u, this.#referredBy)

  start(): void {
    try {
      const byName = this.#byName
      for (const [cmd, fn] of this.findAll(byName.values())) this.#functions.set(cmd, fn)
      this.#levels = byName.size === 1 ? [[...byName.values()]] : levelsOf(byName, this.#referredBy)
      this.#nextLevel()
    } catch (error) {
      this.failToStart(error)
    }
    if (!this.answered) this.wait()
  }

  protected override unfinished(): readonly Command[] {
    return (this.#levels[this.#levelIndex] ?? []).filter(
      (cmd) =>
        !this.#levelResults.has(cmd.name) && localFunction(this.#functions.get(cmd)) !== undefined,
    )
  }

  override openCalls(): readonly OpenCall[] {
    return this.unfinished().map((cmd) => ({
      fn: this.#functions.get(cmd) as RegisteredFunction,
      startedMs: this.#levelStartedMs,
    }))
  }

  #nextLevel(): void {
    for (;;) {
      this.#levelIndex++
      const level = this.#levels[this.#levelIndex]
      if (level === undefined) return this.#succeed()
      this.#levelStartedMs = this.#nowMs()
      this.#levelResults = new Map()
      this.#pending = level.length
      for (const cmd of level) {
        this.#runCommand(cmd)
        if (this.answered) return
      }
      // Asynchronous commands continue in #completed.
      if (this.#pending > 0) return
      this.#levelDone(level)
      if (this.#results.spent - this.#spentAtLastYield > TURN_CHARACTERS_MAX) {
        this.#spentAtLastYield = this.#results.spent
        this.host.deps.env.timers.after(0, () => this.#resume())
        return
      }
    }
  }

  /** Resumes the run after it yielded to other requests. */
  #resume(): void {
    if (this.answered) return
    try {
      this.#nextLevel()
    } catch (error) {
      this.fail(error)
    }
  }

  #runCommand(cmd: Command): void {
    this.#commandsRun++
    try {
      const { args, kwargs } = this.#levelIndex === 0 ? cmd : this.#results.argumentsOf(cmd)
      const outcome = this.perform(
        cmd,
        this.#functions.get(cmd) as RegisteredFunction | RemoteFunction,
        args,
        kwargs,
      )
      if (isThenable(outcome)) {
        Promise.resolve(outcome).then(
          (value) => this.#completed(cmd, value),
          (error: unknown) => this.rejected(localFunction(this.#functions.get(cmd)), error),
        )
      } else this.#stored(cmd, outcome)
    } catch (error) {
      this.fail(error)
    }
  }

  protected override commandSpan(cmd: Command, request: TraceSpan): TraceSpan {
    const used = [...referencesOf(cmd, this.#referredBy)].flatMap(
      (name) => this.#spans.get(name)?.context ?? [],
    )
    const span = commandSpan(request, cmd, this.#levelIndex, used)
    this.#spans.set(cmd.name, span)
    return span
  }

  #stored(cmd: Command, value: unknown): void {
    const fn = localFunction(this.#functions.get(cmd))
    if (fn !== undefined) fn.ended++
    const raises = this.request.raise_remote_failures === true && fn === undefined
    this.#levelResults.set(
      cmd.name,
      this.forCommand(cmd, () => this.#results.keep(cmd.name, value, raises)),
    )
    this.#pending--
  }

  /** Handles the result of an asynchronous command. The request may have failed in the meantime. */
  #completed(cmd: Command, value: unknown): void {
    if (this.answered) return
    try {
      this.#stored(cmd, value)
      if (this.#pending > 0) return
      this.#levelDone(this.#levels[this.#levelIndex] as readonly Command[])
      this.#nextLevel()
    } catch (error) {
      this.fail(error)
    }
  }

  #nowMs(): number {
    return this.host.deps.env.clock.monotonic()
  }

  #levelDone(level: readonly Command[]): void {
    const { deps } = this.host
    if (!this.#tracked && deps.observer === undefined) return
    const elapsed = this.#nowMs() - this.#levelStartedMs
    deps.observer?.level(this.request, this.#levelIndex, level, elapsed)
    if (!this.#tracked) return
    this.#levelTimes.push(elapsed)
    if (!this.request.return_intermediate_results) return
    const record: IntermediateResult = {
      request_id: this.request.u,
      level_index: this.#levelIndex,
      level_results: inOrder(level, this.#levelResults),
      accumulated_results: new Map(this.#results.texts),
      total_levels: this.#levels.length,
      completed_levels: this.#levelIndex + 1,
      timestamp: deps.env.clock.wall(),
      execution_time_ms: elapsed,
    }
    for (const text of record.accumulated_results.values()) this.#results.spend(text.length)
    this.#records.push(record)
    const topic = this.request.intermediate_result_callback_topic
    if (topic !== null) {
      deps.publishIntermediate(
        record.request_id,
        topic,
        `rpc_intermediate_${record.request_id}_${record.level_index}`,
        encodeIntermediateResult(record),
        this.source.caller,
      )
    }
  }

  #summary(): ExecutionSummary | null {
    const times = this.#levelTimes
    if (!this.request.include_execution_summary || times.length === 0) return null
    return {
      request_id: this.request.u,
      total_execution_time_ms: this.#nowMs() - this.startedMs,
      total_levels: times.length,
      level_execution_times: times,
      bottleneck_level_index: times.indexOf(Math.max(...times)),
      average_level_time_ms: times.reduce((sum, time) => sum + time, 0) / times.length,
      parallel_commands_executed: this.#commandsRun,
      cross_cluster_hops: [...this.#functions.values()].filter(
        (fn) => 'remote' in fn && fn.clusterId !== this.source.caller.viewerCluster,
      ).length,
    }
  }

  #succeed(): void {
    const last = this.#levels.at(-1) ?? []
    this.answer(
      encodeRpcResponse(
        this.request.u,
        inOrder(last, this.#levelResults),
        this.#records,
        this.#summary(),
      ),
    )
  }
}

function inOrder(
  level: readonly Command[],
  results: ReadonlyMap<string, string>,
): Map<string, string> {
  return new Map(level.map((cmd) => [cmd.name, results.get(cmd.name) as string]))
}
