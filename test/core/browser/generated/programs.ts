/**
 * Generates programs whose effects and results do not depend on timing, so that two workflow
 * engines must agree on them exactly.
 */
import { createSeededRandom, type Random } from '../../../../src/core/base/index.ts'

export type Thrown =
  | { readonly code?: number | string; readonly isWrapped?: boolean }
  | { readonly status: number; readonly retryAfterMs?: number; readonly isWrapped?: boolean }

interface Attempts {
  /** The number of attempts that throw. */
  readonly failures: number
  readonly thrown: Thrown
}

export type Part = { readonly name: string } & (
  | (Attempts & { readonly kind: 'step'; readonly retries: number; readonly hasLimit: boolean })
  | (Attempts & { readonly kind: 'job' | 'call' })
  /** Each attempt of an outer step begins the same inner steps. */
  | (Attempts & { readonly kind: 'outer'; readonly parts: readonly Part[] })
  /** It fails until the run is retried. */
  | { readonly kind: 'outage' | 'sleep' | 'timeout' | 'race' | 'patched' | 'output' }
  | { readonly kind: 'throw'; readonly thrown: Thrown }
  | { readonly kind: 'child' | 'siblings'; readonly parts: readonly Part[] }
  | {
      readonly kind: 'sequence' | 'allSettled' | 'catch' | 'finally'
      readonly parts: readonly Part[]
    }
)

export interface Program {
  readonly id: string
  readonly part: Part
  /** How often the run continues as a new one. */
  readonly generations: number
  /** The run ends with a wait for an approval, which is sent at this moment. */
  readonly approval: 'after a failure' | 'once it waits'
  /** Whether the run is cancelled once it waits for its approval. */
  readonly isCancelled: boolean
}

export function generateProgram(seed: number): Program {
  const random = createSeededRandom(seed, () => 0)
  const writer = new Writer(random)
  const part = writer.part(pick(random, [1, 2, 2, 3]))
  const outage: Part = { kind: 'outage', name: 'outage' }
  const hasOutage = random.next() < 0.3
  return {
    id: `run-${seed}`,
    part: hasOutage ? { kind: 'sequence', name: 'all', parts: [part, outage] } : part,
    generations: pick(random, [0, 0, 0, 0, 1]),
    approval: pick(random, ['after a failure', 'once it waits']),
    isCancelled: random.next() < 0.15,
  }
}

const pick = <const T>(random: Random, list: readonly T[]): T => random.pick(list) as T

class Writer {
  readonly #random: Random
  #names = 0

  constructor(random: Random) {
    this.#random = random
  }

  part(depth: number): Part {
    if (depth === 0) return this.#leaf()
    const groups = ['sequence', 'allSettled', 'catch', 'catch', 'finally', 'child'] as const
    const kind = pick(this.#random, [...groups, ...groups, 'siblings'] as const)
    // Siblings hand over only their own slot, so nothing that they wait for needs another one.
    const inner = () => (kind === 'siblings' ? this.#step() : this.part(depth - 1))
    return { kind, name: this.#name(), parts: kind === 'child' ? [inner()] : [inner(), inner()] }
  }

  #leaf(): Part {
    const rare = ['sleep', 'timeout', 'race', 'patched', 'output', 'throw', 'outer'] as const
    const common = ['step', 'step', 'job', 'call'] as const
    const kind = pick(this.#random, [...rare, ...common, ...common, 'step', 'step'])
    const name = this.#name()
    if (kind === 'step') return this.#step()
    if (kind === 'job' || kind === 'call') return { kind, name, ...this.#attempts() }
    if (kind === 'throw') return { kind, name, thrown: this.#thrown() }
    if (kind !== 'outer') return { kind, name }
    const inner = () => ({ ...this.#step(), hasLimit: false, failures: 0 })
    const failures = pick(this.#random, [0, 1, 2])
    return { kind, name, thrown: this.#thrown(), failures, parts: [inner(), inner()] }
  }

  #step(): Extract<Part, { kind: 'step' }> {
    const retries = pick(this.#random, [0, 1, 1, 2])
    const hasLimit = this.#random.next() < 0.15
    return { kind: 'step', name: this.#name(), retries, hasLimit, ...this.#attempts() }
  }

  #attempts(): Attempts {
    return { failures: pick(this.#random, [0, 0, 0, 1, 1, 2, 3]), thrown: this.#thrown() }
  }

  #thrown(): Thrown {
    const isWrapped = this.#random.next() < 0.2
    if (this.#random.next() < 0.5)
      return { isWrapped, ...pick(this.#random, [{}, { code: 'ECONNRESET' }, { code: 11000 }]) }
    const status = pick(this.#random, [429, 429, 503, 529, 500])
    return {
      isWrapped,
      status,
      ...pick(this.#random, [{}, { retryAfterMs: 5 }, { retryAfterMs: 5 }]),
    }
  }

  #name(): string {
    return `s${++this.#names}`
  }
}
