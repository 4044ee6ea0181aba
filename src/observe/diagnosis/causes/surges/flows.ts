/** Says how much work each route, function, queue, topic and workflow gives to each other one. */
import { callerLabel, callingWork } from '../../../../core/base/index.ts'
import {
  isChildWait,
  OPEN_WORK,
  OTHER_WORK,
  queueOfStep,
  type WorkKind,
  type WorkRow,
  workflowOfQueue,
} from '../../../../core/wire/index.ts'
import type { Measured } from '../../accounts/comparison.ts'
import { GROWTH_MIN, stagesOf } from '../../accounts/load.ts'
import { per } from '../../accounts/sheet.ts'
import { type Change, growthOf } from '../../accounts/time.ts'

/** Its ends are labels of the form `KIND:NAME`. */
export interface Flow {
  /** It is undefined if the sender is not measured work. */
  readonly from: string | undefined
  readonly to: string
  /** The label `caller`, which may be a step of `from`, or else the name of the program. */
  readonly sender: string
  /** Operations in a second. */
  readonly rate: Change
}

/** A line that has grown by less may be chance. */
const LINE_MIN = 10
const NONE: Change = { before: 0, now: 0 }

export class Flows {
  readonly #into: ReadonlyMap<string, Flow[]>
  readonly #outOf: ReadonlyMap<string | undefined, Flow[]>
  readonly #successes = new Map<string, Change>()
  readonly #open = new Map<string, Change>()
  readonly #pooled = new Set<string>()
  readonly #seconds: number

  constructor(periods: Readonly<Record<keyof Change, Measured>>) {
    const flows = new Map<string, Flow>()
    for (const time of ['before', 'now'] as const) {
      const { rows, seconds } = periods[time]
      for (const row of rows) {
        this.#count(row, time, seconds)
        if (!isArrival(row)) continue
        const { caller, program = '' } = row.labels
        const [to, sender] = [flowEndOf(row), caller ?? program]
        const key = `${to}\n${sender}`
        const rate = added(flows.get(key)?.rate, time, per(row.cell.count, seconds))
        flows.set(key, { from: caller && flowEndOf(callingWork(caller)), to, sender, rate })
      }
    }
    this.#into = Map.groupBy(flows.values(), ({ to }) => to)
    this.#outOf = Map.groupBy(flows.values(), ({ from }) => from)
    this.#seconds = periods.now.seconds
  }

  into(work: string): readonly Flow[] {
    return this.#into.get(work) ?? []
  }

  outOf(work: string): readonly Flow[] {
    return this.#outOf.get(work) ?? []
  }

  arrivalsAt(work: string): Change {
    return rateOfAll(this.into(work))
  }

  /** Returns how often the code that sends this flow succeeds in a second. */
  executionsBehind({ sender }: Flow): Change {
    return this.#successes.get(sender) ?? NONE
  }

  /** Whether work arrives faster than it reaches the code that sends this flow, and piles up. */
  hasLineBefore(flow: Flow): boolean {
    return this.#hasLine(flow.from ?? '', this.executionsBehind(flow))
  }

  /** Whether this work arrives faster than it succeeds, and piles up. */
  hasLineAt(work: string): boolean {
    return this.#hasLine(work, this.#successes.get(work) ?? NONE)
  }

  /** Whether the application borrows connections to this dependency, as it does for a database. */
  isPooled(dependency: string): boolean {
    return this.#pooled.has(dependency)
  }

  #hasLine(work: string, served: Change): boolean {
    const excess = this.arrivalsAt(work).now - served.now
    return Math.min(excess * this.#seconds, growthOf(this.#open.get(work) ?? NONE)) >= LINE_MIN
  }

  #count(row: WorkRow, time: keyof Change, seconds: number): void {
    const { count, failures = 0, level = 0 } = row.cell
    const { operation, reason = '' } = row.labels
    const add = (sums: Map<string, Change>, key: string, amount: number) =>
      sums.set(key, added(sums.get(key), time, amount))
    if (operation === 'hold') this.#pooled.add(callerLabel(row))
    // A run that waits for its child stands in no line.
    if (operation === OPEN_WORK && !isChildWait(reason)) add(this.#open, flowEndOf(row), level)
    if (operation === stagesOf(row.kind, undefined).service)
      add(this.#successes, callerLabel(row), per(count - failures, seconds))
  }
}

/** A workflow, its queue and its steps count as one. */
export function flowEndOf(work: { readonly kind: string; readonly name: string }): string {
  const queue = work.kind === 'step' ? queueOfStep(work.name) : work.name
  const name = ['step', 'message'].includes(work.kind) ? workflowOfQueue(queue) : undefined
  return callerLabel(name === undefined ? work : { kind: 'run', name })
}

export function rateOfAll(flows: readonly Flow[]): Change {
  const sum = (time: keyof Change) => flows.reduce((all, { rate }) => all + rate[time], 0)
  return { before: sum('before'), now: sum('now') }
}

export function hasGrown({ before, now }: Change): boolean {
  return now > GROWTH_MIN * before
}

/** The starts of a workflow are counted as the sends to its queue. */
const COUNTED_TWICE: ReadonlySet<WorkKind> = new Set(['run', 'step'])

function isArrival({ kind, labels, name }: WorkRow): boolean {
  if (name === OTHER_WORK || COUNTED_TWICE.has(kind)) return false
  return labels.operation === stagesOf(kind, undefined).arrival
}

function added(known: Change | undefined, time: keyof Change, amount: number): Change {
  const sums = known ?? NONE
  return { ...sums, [time]: sums[time] + amount }
}
