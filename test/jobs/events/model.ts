/** A plain model of the triggers of one workflow, whose runs end only by a cancellation. */
import type { TriggerOptions } from '../../../src/index.ts'

export interface Event {
  readonly name: string
  readonly id: string
  readonly data: { readonly key: string; readonly n: number; readonly isEven: boolean }
}

export interface Rule {
  readonly starts?: 'always' | 'ifEven'
  readonly batch?: number
  readonly reaches?: 'receives' | 'cancelOn'
}

/** The rules of one version of the code, by the name of the event. */
export type Rules = Readonly<Record<string, Rule>>

/** It has the numbers of its events. */
export interface Run {
  readonly input: number[]
  readonly signals: number[]
  isCancelled: boolean
}

interface KeyedRun extends Run {
  readonly key: string
  readonly hasKeyAsId: boolean
  /** It is set until the batch is full. */
  batch: string | undefined
}

export const DAY = 86_400_000
export const RULES: readonly Rule[] = [
  { starts: 'always' },
  { starts: 'ifEven' },
  { starts: 'always', batch: 2 },
  { starts: 'always', batch: 3 },
  { reaches: 'receives' },
  { reaches: 'cancelOn' },
  { starts: 'always', reaches: 'receives' },
  { starts: 'ifEven', reaches: 'receives' },
  { starts: 'always', reaches: 'cancelOn' },
]

export function optionsOf(rules: Rules): TriggerOptions {
  const all = Object.entries(rules).map(([event, rule]) => ({ event, key: 'key', ...rule }))
  const reaching = (option: Rule['reaches']) =>
    all.filter(({ reaches }) => reaches === option).map(({ event, key }) => ({ event, key }))
  const on = all
    .filter(({ starts }) => starts)
    .map(({ batch, event, key, starts }) => ({
      event,
      key,
      ...(starts === 'ifEven' && { where: { isEven: true } }),
      ...(batch && { batch: { max: batch, maxMs: DAY } }),
    }))
  return { on, receives: reaching('receives'), cancelOn: reaching('cancelOn') }
}

export class Model {
  rules: Rules = {}
  #runs: KeyedRun[] = []

  get runs(): Run[] {
    return this.#runs
      .filter(({ batch }) => batch === undefined)
      .map(({ input, isCancelled, signals }) => ({ input, isCancelled, signals }))
  }

  /** Returns the effects. The start of a run with a signal counts as `signalled`. */
  take(event: Event): string[] {
    const { isEven, key, n } = event.data
    const { batch, reaches, starts } = this.rules[event.name] ?? {}
    const open = this.#runs.filter((run) => run.key === key && !run.isCancelled)
    const isStarting = starts === 'always' || (starts === 'ifEven' && isEven)
    if (batch !== undefined) return this.#collect(event, open, batch)
    if (reaches === 'receives') {
      if (isStarting && open.length === 0) {
        this.#runs = this.#runs.filter((run) => run.key !== key || !run.hasKeyAsId)
        open.push(this.#start(event, { hasKeyAsId: true }))
      }
      for (const run of open) run.signals.push(n)
      return open.map((run) => (run.batch ? 'collected' : 'signalled'))
    }
    const cancelled = reaches === 'cancelOn' ? open : []
    for (const run of cancelled) run.isCancelled = true
    if (isStarting) this.#start(event, {})
    return [...cancelled.map(() => 'cancelled'), ...(isStarting ? ['started'] : [])]
  }

  #collect(event: Event, open: readonly KeyedRun[], max: number): string[] {
    const batch = `${event.name} ${max}`
    const run = open.find((one) => one.batch === batch) ?? this.#start(event, { batch, input: [] })
    if (run.input.push(event.data.n) === max) run.batch = undefined
    return ['collected']
  }

  #start({ data: { key, n } }: Event, more: Partial<KeyedRun>): KeyedRun {
    const run = {
      key,
      input: [n],
      signals: [],
      isCancelled: false,
      hasKeyAsId: false,
      batch: undefined,
      ...more,
    }
    this.#runs.push(run)
    return run
  }
}
