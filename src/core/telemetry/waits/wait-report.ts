/** Collects what the sources of one node say about its activities. */
import { type Clock, callingWork, type WorkScope } from '../../base/index.ts'
import type { Activity, OpenWait, WaitFacts } from './activity.ts'

/** The code of this process in one scope. Several sources may add to it. */
export interface RunningCode extends Activity {
  job?: NonNullable<Activity['job']>
  readonly waits: OpenWait[]
  readonly holds: Activity['holds'][number][]
}

/** What a source knows about the code that has begun a wait or a hold. */
export interface Claimant {
  readonly scope: WorkScope | undefined
  /** The label `caller`, which a scope forgets when it ends. */
  readonly label: string | undefined
  /** Monotonic milliseconds. */
  readonly sinceMs: number
}

/** If many activities have the same name and wait, only this many of the oldest are sent. */
const ALIKE_MAX = 100
const ACTIVITIES_MAX = 1_000
const CLAIMS_MAX = 20
const RELAYS_MAX = 4_000

export class WaitReport {
  /** The time of the report, in monotonic milliseconds. */
  readonly nowMs: number
  /** The same time in Unix seconds. */
  readonly at: number
  /** What code probably waits for if no source knows better, such as a full thread pool. */
  presumedWait: OpenWait | undefined
  /** Returns the wait of code that has run for this long, if its process was mostly paused. */
  pauseWithin: ((ms: number) => OpenWait | undefined) | undefined
  readonly #nodeId: string
  readonly #code = new Map<object, RunningCode>()
  /** The deliveries of runs whose steps are listed in their place. */
  readonly #outerScopes = new Set<object | undefined>()
  readonly #others: Activity[] = []
  readonly #relays: WaitFacts['relays'][number][] = []
  readonly #localIds = new Map<unknown, string>()
  #isPartial = false
  #isOver = false

  constructor(nodeId: string, clock: Clock) {
    this.#nodeId = nodeId
    this.nowMs = clock.monotonic()
    this.at = clock.wall()
  }

  /** Returns the same activity for all claimants with one scope. */
  codeOf(claimant: Claimant): RunningCode {
    const { scope, sinceMs } = claimant
    const known = this.#code.get(scope ?? claimant)
    if (known !== undefined) return known
    const label = scope?.site?.label ?? claimant.label
    const code: RunningCode = {
      ...(label === undefined ? { kind: 'code', name: '' } : callingWork(label)),
      ms: scope === undefined ? this.nowMs - sinceMs : scope.now() - scope.startedMs,
      waits: [],
      holds: [],
      ...(scope !== undefined && scope.site === undefined && { has_ended: true }),
    }
    this.#code.set(scope ?? claimant, code)
    if (!code.has_ended) this.#outerScopes.add(scope?.outer)
    return code
  }

  add(activity: Activity): void {
    if (this.#others.length < ACTIVITIES_MAX) this.#others.push(activity)
    else this.markPartial()
  }

  /** Says that one thing is held by whatever holds another. */
  relay(id: string, to: string): void {
    if (this.#relays.length < RELAYS_MAX) this.#relays.push({ id, to })
    else this.markPartial()
  }

  /** Returns the id of something that only this node can wait for, such as one of its pools. */
  localId(thing: unknown): string {
    const id = this.#localIds.get(thing) ?? `local ${this.#localIds.size} ${this.#nodeId}`
    this.#localIds.set(thing, id)
    return id
  }

  /** Says that something is missing. */
  markPartial(): void {
    this.#isPartial = true
  }

  /** Whether the report has been sent, so that a late source can stop reading. */
  get isOver(): boolean {
    return this.#isOver
  }

  finish(): WaitFacts {
    this.#isOver = true
    const code = [...this.#code].flatMap(([scope, one]) =>
      this.#outerScopes.has(scope) ? [] : this.#withPresumedWait(one),
    )
    const all = [...sampled(code.map(bounded)), ...this.#others]
    return { activities: all, relays: [...this.#relays], is_partial: this.#isPartial }
  }

  #withPresumedWait(code: Activity): Activity {
    if (code.waits.length > 0 || code.has_ended) return code
    const wait = this.pauseWithin?.(code.ms) ?? this.presumedWait
    if (wait === undefined) return code
    return { ...code, waits: [{ ...wait, ms: Math.min(wait.ms, code.ms) }] }
  }
}

/** One request may run thousands of queries side by side. The oldest wait of each sort is kept. */
function bounded(activity: Activity): Activity {
  const alike = Map.groupBy(activity.waits.toSorted(oldestFirst), ({ text }) => text)
  return {
    ...activity,
    waits: [...alike.values()].flatMap((waits) => waits.slice(0, 1)).slice(0, CLAIMS_MAX),
    holds: activity.holds.slice(0, CLAIMS_MAX),
  }
}

/** The few holders wait for something else than the many waiters, so a sample keeps them. */
function sampled(all: readonly Activity[]): Activity[] {
  const groups = Map.groupBy(all.toSorted(oldestFirst), ({ has_ended, kind, name, waits }) =>
    JSON.stringify([kind, name, has_ended, waits[0]?.text]),
  )
  const each = Math.max(1, Math.min(ALIKE_MAX, Math.floor(ACTIVITIES_MAX / groups.size)))
  return [...groups.values()].slice(0, ACTIVITIES_MAX).flatMap((alike) => {
    if (alike.length <= each) return alike
    const last = { ...(alike[each - 1] as Activity), count: alike.length - each + 1 }
    return [...alike.slice(0, each - 1), last]
  })
}

export function oldestFirst(a: { readonly ms: number }, b: { readonly ms: number }): number {
  return b.ms - a.ms
}
