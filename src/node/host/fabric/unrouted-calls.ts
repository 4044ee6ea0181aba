/** Remembers which of this node's calls found no path to their cluster, here or at a later hop. */
import { type Clock, copiedText } from '../../../core/base/index.ts'
import { RECENT_SECONDS } from '../../../core/telemetry/index.ts'
import { NODE_QUESTIONS } from '../../../core/wire/index.ts'

interface UnroutedCall {
  readonly name: string
  readonly cluster: string
  /** The first and the latest failure of the current series, in Unix seconds. */
  readonly first_at: number
  readonly last_at: number
}

/** If there are more, the function that failed longest ago is dropped. */
const FUNCTIONS_MAX = 200

export class UnroutedCalls {
  readonly #clock: Clock
  readonly #calls = new Map<string, UnroutedCall>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  record(fun: string, cluster: string): void {
    if (NODE_QUESTIONS.has(fun)) return
    const name = copiedText(fun)
    const key = `${cluster}\n${name}`
    const now = this.#clock.wall()
    const known = this.#calls.get(key)
    const first = known && now - known.last_at <= RECENT_SECONDS ? known.first_at : now
    this.#calls.delete(key)
    this.#calls.set(key, { name, cluster, first_at: first, last_at: now })
    if (this.#calls.size > FUNCTIONS_MAX)
      this.#calls.delete(this.#calls.keys().next().value as string)
  }

  /** Returns the functions, the latest failure first. */
  list(): UnroutedCall[] {
    return [...this.#calls.values()].reverse()
  }
}
