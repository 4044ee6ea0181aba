/** Generates small workflow programs, and makes them smaller. */
import type { Random } from '../../../../src/core/base/index.ts'
import { DEPLOYS, type Feature } from './features.ts'

export const SIGNALS = ['go', 'stop', 'cut \ud83d']
/** The signal that a run drains. */
export const EVENT = 'event'
/** The name of the request that runs answer. They refuse an input that starts with `bad`. */
export const REQUEST = 'ask'
/** `tight` has room for one job. */
const QUEUES = ['roomy', 'roomy', 'tight', 'tight', 'tight', 'roomy']
const NAMES = ['s', 's', 's', 'half \ud83d', 'nul \0', '"quoted"\n', '__proto__', 'ünï/côdé']

export interface Work {
  readonly ms: number
  /** The number of attempts that throw. A step has two attempts, and a job has one. */
  readonly failures: number
  /** Whether the work ends as soon as its signal aborts. */
  readonly isAbortable: boolean
  /** Whether each attempt adds a chunk to the run's output. */
  readonly writes?: boolean
  /** How many checkpoints each attempt saves. */
  readonly saves?: number
}

const GROUPS = ['sequence', 'all', 'allSettled', 'race', 'branches'] as const
const PAIRS = ['catch', 'finally', 'late', 'patched'] as const

export interface Child {
  readonly kind: 'child'
  readonly parts: readonly [Part]
  readonly key?: string | undefined
  /** See `Input`. */
  readonly path?: string
  readonly detached?: 'awaited' | 'left' | undefined
  /** The application also starts a run with this id, `startMs` after the program's own. */
  readonly id?: string
  readonly startMs?: number
  readonly timeoutMs?: number
}

interface Retried {
  readonly work: Work
  readonly retryDelayMs: number
}

export type Part = { readonly name: string } & (
  | ({ readonly kind: 'step' } & Retried)
  | ({ readonly kind: 'outer'; readonly parts: readonly [Part] } & Retried)
  | { readonly kind: 'job'; readonly work: Work; readonly queue: string }
  | { readonly kind: 'sleep'; readonly ms: number }
  | { readonly kind: 'wait'; readonly signals: readonly string[]; readonly timeoutMs?: number }
  | { readonly kind: 'helpers'; readonly count: number }
  | { readonly kind: 'call' | 'throw' | 'now' | 'uuid' | 'nothing' }
  | Child
  | { readonly kind: 'loop' | 'shield'; readonly parts: readonly [Part] }
  | { readonly kind: 'answer'; readonly timeoutMs?: number; readonly parts: readonly [Part] }
  // These two are only ever a whole program.
  | { readonly kind: 'generations'; readonly last: number; readonly parts: readonly [Part] }
  | { readonly kind: 'drain'; readonly timeoutMs: number; readonly parts: readonly [Part] }
  | { readonly kind: (typeof PAIRS)[number]; readonly parts: readonly [Part, Part] }
  | { readonly kind: (typeof GROUPS)[number]; readonly parts: readonly Part[] }
)

export interface Grammar {
  readonly features: readonly Feature[]
}

/** What the children of a part need to know about the run in which it stands. */
export interface Family {
  readonly path: string
  readonly key: string | undefined
}

export function pick<const T>(random: Random, list: readonly T[]): T {
  return random.pick(list) as T
}

/** Writes the parts of one program. */
export class PartWriter {
  readonly #random: Random
  readonly #grammar: Grammar
  #names = 0

  constructor(random: Random, grammar: Grammar) {
    this.#random = random
    this.#grammar = grammar
  }

  /** Returns a program that may use the whole grammar. */
  any(family: Family): Part {
    if (this.#has('stragglers') && this.#chance(0.6)) {
      const depth = this.#pick([0, 1, 1, 2])
      const parts = [this.#chance(0.3) ? this.#round() : this.#part(depth, family)] as const
      return { kind: 'generations', name: this.#name(), last: this.#pick([1, 2, 4]), parts }
    }
    return this.#part(this.#pick([1, 2, 2, 3, 3]), family)
  }

  /** Returns a program that catches nothing and does one thing at a time, so it can be retried. */
  straight(): Part {
    const parts = this.#some(() => (this.#chance(0.7) ? this.#step() : this.#sleep()))
    return { kind: 'sequence', name: this.#name(), parts }
  }

  /** Returns a program that handles events until a wait finds none. It can be retried too. */
  drain(): Part {
    const step = { ...this.#step(), work: { ...this.#work(), failures: this.#pick([0, 0, 1]) } }
    const parts = [this.#pick([step, step, this.#sleep(), this.#nothing()])] as const
    return { kind: 'drain', name: this.#name(), timeoutMs: this.#pick([0, 0, 60, 400]), parts }
  }

  #part(depth: number, family: Family): Part {
    if (depth > 0 && DEPLOYS.some((one) => this.#has(one)) && this.#chance(0.3))
      return this.#change(depth, family)
    if (depth > 0 && family.key !== undefined && this.#chance(0.3))
      return this.#children(depth, family)
    const name = this.#name()
    if (depth > 0 && this.#has('requests') && this.#chance(0.35))
      return this.#answer(name, depth, family)
    if (depth === 0 || this.#chance(0.2)) return this.#leaf(name, family)
    const others = ['sequence', 'branches', 'loop', 'child', 'shield'] as const
    const kind = this.#pick([...GROUPS, ...PAIRS, ...others])
    const inner = () => this.#part(depth - 1, family)
    if (kind === 'child') return this.#child(name, depth, family)
    if (kind === 'loop' || kind === 'shield') return { kind, name, parts: [inner()] }
    if (kind === 'catch' || kind === 'finally' || kind === 'late' || kind === 'patched')
      return { kind, name, parts: [inner(), inner()] }
    return { kind, name, parts: this.#some(inner) }
  }

  #leaf(name: string, { path }: Family): Part {
    if (this.#has('inner-steps') && this.#chance(0.3)) return this.#outer(name, 2)
    const common = ['step', 'step', 'step', 'step', 'job', 'job', 'sleep', 'wait', 'wait'] as const
    const rare = ['helpers', 'helpers', 'call', 'throw', 'now', 'uuid'] as const
    const kind = this.#pick([...common, ...common, ...rare])
    if (kind === 'step') return this.#step(name)
    if (kind === 'job') return { kind, name, work: this.#work(), queue: this.#pick(QUEUES) }
    if (kind === 'sleep') return this.#sleep(name)
    if (kind === 'helpers') return { kind, name, count: this.#pick([1, 30, 70, 500]) }
    if (kind !== 'wait') return { kind, name }
    const count = this.#pick([1, 1, 2])
    const signals = this.#random.sample(SIGNALS, count)
    // No signals are sent to children.
    const hasTimeout = path.includes('.') || this.#chance(0.5)
    return { kind, name, signals, ...(hasTimeout && { timeoutMs: this.#duration() }) }
  }

  /** No requests are sent to children. */
  #answer(name: string, depth: number, family: Family): Part {
    const hasTimeout = family.path.includes('.') || this.#chance(0.3)
    const parts = [this.#part(depth - 1, family)] as const
    return { kind: 'answer', name, parts, ...(hasTimeout && { timeoutMs: this.#duration() }) }
  }

  /** Returns the usual generation of a long-lived run, which works and then waits for a signal. */
  #round(): Part {
    const step = this.#step()
    const work = { ...step.work, ms: this.#pick([400, 1_200]) }
    const wait: Part = { kind: 'wait', name: this.#name(), signals: [this.#pick(SIGNALS)] }
    return { kind: 'sequence', name: this.#name(), parts: [{ ...step, work }, wait] }
  }

  /** Returns a change that replaces, inserts or removes some work, and the work that follows it. */
  #change(depth: number, family: Family): Part {
    const path = (): Part => {
      if (this.#chance(0.4)) return this.#step()
      const work: Part = {
        kind: 'sequence',
        name: this.#name(),
        parts: [this.#step(), this.#part(depth - 1, family)],
      }
      return { kind: 'finally', name: this.#name(), parts: [work, this.#step()] }
    }
    const edit = this.#pick(['replace', 'replace', 'insert', 'remove'])
    const parts = [
      edit === 'remove' ? this.#nothing() : path(),
      edit === 'insert' ? this.#nothing() : path(),
    ] as const
    const change: Part = { kind: 'patched', name: this.#name(), parts }
    const after = this.#chance(0.5) ? this.#sleep() : this.#part(depth - 1, family)
    return { kind: 'sequence', name: this.#name(), parts: [change, after] }
  }

  /** Returns a child that other work follows, or siblings that begin together. */
  #children(depth: number, family: Family): Part {
    const child = () => this.#child(this.#name(), depth, family)
    return this.#chance(0.4)
      ? { kind: 'allSettled', name: this.#name(), parts: this.#some(child) }
      : { kind: 'sequence', name: this.#name(), parts: [child(), this.#part(depth - 1, family)] }
  }

  /** A child has the key of its program or none, because two keys could block each other. */
  #child(name: string, depth: number, { key, path: above }: Family): Part {
    const path = `${above}.${this.#names}`
    const parts = [this.#part(depth - 1, { key, path })] as const
    const isTimed = this.#has('deadlines') && this.#chance(0.5)
    const timeout = isTimed && { timeoutMs: 1 + this.#duration() }
    if (key === undefined) return { kind: 'child', name, parts, ...timeout }
    return {
      kind: 'child',
      name,
      parts,
      ...timeout,
      path,
      key: this.#chance(0.85) ? key : undefined,
      detached: this.#pick([undefined, undefined, undefined, 'awaited', 'left']),
      ...(this.#chance(0.2) && { id: `run-${path}`, startMs: this.#duration() }),
    }
  }

  /** An attempt awaits all steps inside it, so that its outcome does not depend on timing. */
  #outer(name: string, depth: number): Part {
    const one = (): Part => {
      if (depth > 1 && this.#chance(0.2)) return this.#outer(this.#name(), depth - 1)
      return this.#chance(0.8) ? this.#step() : this.#sleep()
    }
    const kind = this.#pick(['one', 'sequence', 'allSettled'])
    const inside = kind === 'one' ? one() : { kind, name: this.#name(), parts: this.#some(one) }
    const work = { ...this.#work(), failures: this.#pick([0, 0, 1, 1, 2]) }
    return { kind: 'outer', name, work, retryDelayMs: this.#duration(), parts: [inside] }
  }

  #step(name: string = this.#name()): Extract<Part, { kind: 'step' }> {
    if (this.#has('checkpoints') && this.#chance(0.7)) {
      const work = {
        ...this.#work(),
        failures: this.#pick([0, 1, 1, 2]),
        saves: this.#pick([1, 3]),
      }
      return { kind: 'step', name, work, retryDelayMs: this.#duration() }
    }
    const work = { ...this.#work(), ...(this.#has('stragglers') && { writes: this.#chance(0.4) }) }
    return { kind: 'step', name, work, retryDelayMs: this.#duration() }
  }

  #sleep(name: string = this.#name()): Part {
    return { kind: 'sleep', name, ms: this.#duration() }
  }

  #nothing(): Part {
    return { kind: 'nothing', name: this.#name() }
  }

  #work(): Work {
    const ms = this.#duration()
    return { ms, failures: this.#pick([0, 0, 0, 0, 1, 2]), isAbortable: this.#chance(0.7) }
  }

  #some(part: () => Part): Part[] {
    return Array.from({ length: this.#pick([2, 2, 3]) }, part)
  }

  #name(): string {
    return `${this.#pick(NAMES)}${++this.#names}`
  }

  #duration(): number {
    return this.#pick([0, 0, 5, 60, 150, 400, 1_200])
  }

  #has(feature: Feature): boolean {
    return this.#grammar.features.includes(feature)
  }

  #chance(probability: number): boolean {
    return this.#random.next() < probability
  }

  #pick<const T>(list: readonly T[]): T {
    return pick(this.#random, list)
  }
}

/** Yields the parts that are one change smaller, the smallest first. */
export function* smallerParts(part: Part): Generator<Part> {
  if ('work' in part && part.work.failures > 0)
    yield { ...part, work: { ...part.work, failures: 0 } }
  if (part.kind === 'generations' && part.last > 1) yield { ...part, last: part.last - 1 }
  if ('parts' in part) {
    const { parts } = part
    const withParts = (others: readonly Part[]) => ({ ...part, parts: others }) as Part
    yield* parts
    if (parts.length > 2) yield* parts.map((_, at) => withParts(parts.toSpliced(at, 1)))
    for (const [at, one] of parts.entries())
      for (const smaller of smallerParts(one)) yield withParts(parts.with(at, smaller))
  }
  const plain = `s${/\d+$/.exec(part.name)}`
  if (part.name !== plain) yield { ...part, name: plain }
}
