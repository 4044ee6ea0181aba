/**
 * Records the calls that work makes, as their caller sees them: how long it has waited, what it has
 * got, and when it has given up. The callee's own row has the other end of the same calls.
 */
import {
  type Attempt,
  Attempts,
  BURST_MS,
  type CallerEnd,
  type CallRecorder,
  LinkedList,
  type ListHandle,
  NestedWork,
  type OutgoingRequest,
  type WorkScope,
} from '../../base/index.ts'
import {
  type LevelReading,
  noteFailure,
  noteShape,
  OPEN_MS_MIN,
  type WorkMeter,
  type WorkSeries,
  type WorkTable,
} from '../../telemetry/index.ts'
import { ASKED, MpregError, UNANSWERED, type WorkLabels } from '../../wire/index.ts'

export interface CallerEndsOptions {
  readonly release: string | undefined
  isMeasured(fun: string): boolean
  now(): number
  failureText(error: unknown): string
}

/** The labels are forgotten when there are this many. They are cheap to create again. */
const LABELS_MAX = 2_000
/** The open calls are counted among this many of the oldest. */
const OPEN_MAX = 20_000

export class CallerEnds implements CallRecorder {
  readonly options: CallerEndsOptions
  readonly open = new LinkedList<MeasuredCall>()
  /** The function for which a caller was waiting when this timeout or abort ended its wait. */
  readonly awaited = new WeakMap<object, string>()
  readonly #table: WorkTable
  readonly #series: WorkSeries
  /** By the caller, and then by the id of the node that was asked. */
  readonly #labels = new Map<string, Map<string | undefined, WorkLabels>>()
  #labelCount = 0

  constructor(table: WorkTable, options: CallerEndsOptions) {
    this.options = options
    this.#table = table
    this.#series = table.callerEndSeries({ operation: ASKED })
    table.addCallerEndLevels(() => this.#endInterval())
  }

  begin(scope: WorkScope, request: OutgoingRequest, nowMs: number): CallerEnd | undefined {
    const caller = scope.site?.label
    if (caller === undefined || !this.options.isMeasured(request.fun)) return undefined
    return new MeasuredCall(this, scope, caller, request, nowMs)
  }

  meterOf(call: MeasuredCall): WorkMeter {
    return this.#series.meter(call.target, this.#labelsOf(call))
  }

  #labelsOf({ caller, node }: MeasuredCall): WorkLabels {
    const known = this.#labels.get(caller)?.get(node)
    if (known !== undefined) return known
    if (++this.#labelCount > LABELS_MAX) this.#forgetLabels()
    const labels = { caller, callee: this.#table.nameOfNode(node), release: this.options.release }
    this.#labels.getOrInsertComputed(caller, () => new Map()).set(node, labels)
    return labels
  }

  #forgetLabels(): void {
    this.#labels.clear()
    this.#labelCount = 0
  }

  /** Returns the calls that have been waiting for long. */
  #endInterval(): LevelReading[] {
    // The name of a node may have become known, or have changed with a restart.
    this.#forgetLabels()
    const nowMs = this.options.now()
    const lasting = this.open
      .values(OPEN_MAX)
      .filter(({ sinceMs }) => nowMs - sinceMs > OPEN_MS_MIN)
    const groups = Map.groupBy(lasting, (call) => `${call.target}\n${call.caller}\n${call.node}`)
    return [...groups.values()].map((group) => {
      const oldest = group[0] as MeasuredCall
      return {
        kind: 'call',
        name: oldest.target,
        labels: { ...this.#labelsOf(oldest), operation: UNANSWERED },
        level: group.length,
        oldestMs: nowMs - oldest.sinceMs,
      }
    })
  }
}

class MeasuredCall implements CallerEnd, Attempt {
  readonly target: string
  readonly request: unknown
  readonly sinceMs: number
  readonly caller: string
  node: string | undefined
  #isAnswered = false
  readonly #ends: CallerEnds
  readonly #scope: WorkScope
  readonly #signal: AbortSignal | undefined
  readonly #attempts: Attempts
  readonly #isRepeat: boolean
  readonly #inRun: ListHandle
  readonly #inNode: ListHandle

  constructor(
    ends: CallerEnds,
    scope: WorkScope,
    caller: string,
    request: OutgoingRequest,
    nowMs: number,
  ) {
    this.target = request.fun
    this.request = request.args
    this.sinceMs = nowMs
    this.caller = caller
    this.node = request.callee
    this.#ends = ends
    this.#scope = scope
    this.#signal = request.signal
    scope.nested ??= new NestedWork()
    scope.nested.attempts ??= new Attempts()
    this.#attempts = scope.nested.attempts
    this.#isRepeat = this.#attempts.repeats(this)
    this.#inRun = this.#attempts.begin(this)
    this.#inNode = ends.open.add(this)
  }

  answered(value: unknown, nowMs: number): void {
    const meter = this.#end(nowMs, false)
    if (meter === undefined) return
    this.#isAnswered = true
    meter.done(nowMs - this.sinceMs)
    noteShape(meter, this.#scope, value)
  }

  failed(error: unknown, nowMs: number): void {
    const isAborted = this.#signal?.aborted === true
    if (this.#isAnswered) return isAborted ? undefined : this.#failedLater(error)
    if (isAborted || (error instanceof MpregError && error.code === 'request_timeout')) {
      this.#ends.awaited.set(Object(error), this.target)
      const why = isAborted ? 'the caller aborted the call' : "the caller's timeout passed"
      return this.#giveUp(nowMs, why)
    }
    const meter = this.#end(nowMs, true)
    if (meter === undefined) return
    meter.failed(this.#ends.options.failureText(error), nowMs - this.sinceMs)
    noteFailure(this.#scope, meter)
  }

  abandon(nowMs: number): void {
    // A call that is begun as the last act of some work was never meant to be awaited.
    if (nowMs - this.sinceMs < BURST_MS) this.#end(nowMs, false)?.done(nowMs - this.sinceMs)
    else this.#giveUp(nowMs, 'the caller went on without the answer')
  }

  #failedLater(error: unknown): void {
    const meter = this.#ends.meterOf(this)
    meter.failedLater(this.#ends.options.failureText(error))
    noteFailure(this.#scope, meter)
  }

  #giveUp(nowMs: number, why: string): void {
    const meter = this.#end(nowMs, true)
    if (meter === undefined) return
    meter.lost('abandoned', 1, why)
    meter.done(nowMs - this.sinceMs)
    noteFailure(this.#scope, meter)
  }

  /** Returns the row of the call, or undefined if it has already ended. */
  #end(nowMs: number, isFailed: boolean): WorkMeter | undefined {
    if (!this.#ends.open.remove(this.#inNode)) return undefined
    this.#attempts.end(this.#inRun, isFailed, nowMs)
    const meter = this.#ends.meterOf(this)
    if (this.#isRepeat) meter.repeated()
    return meter
  }
}
