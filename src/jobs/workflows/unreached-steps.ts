/**
 * The stored steps that the function has not asked for in this execution. After a deploy, they tell
 * a step that was inserted before the place where the run had stopped from one that comes after it.
 */
import type { StepRecord } from '../wire/browser.ts'
import type { PlacedRecord } from './history.ts'

export class UnreachedSteps {
  /** The latest records of the steps that the function may still come to, by name. */
  readonly #ahead = new Map<string, PlacedRecord>()
  readonly #passed = new Map<string, PlacedRecord>()
  /** Steps that had begun before this place have been passed, so this code lacks them. */
  #passedPlace = 0

  /** The name of a stored step that the function may still come to. */
  get next(): string | undefined {
    for (const [name, placed] of this.#ahead) {
      if (this.isAhead(placed)) return name
      this.#ahead.delete(name)
      this.#passed.set(name, placed)
    }
    return undefined
  }

  get size(): number {
    return this.#ahead.size + this.#passed.size
  }

  all(): PlacedRecord[] {
    return [...this.#passed.values(), ...this.#ahead.values()]
  }

  isAhead({ record }: PlacedRecord): boolean {
    return record.after >= this.#passedPlace
  }

  add(placed: PlacedRecord): void {
    this.#passed.delete(placed.record.name)
    this.#ahead.set(placed.record.name, placed)
  }

  drop(name: string): void {
    this.#ahead.delete(name)
    this.#passed.delete(name)
  }

  reach({ after, inside, is_inserted: isInserted, name }: StepRecord): void {
    this.drop(name)
    if (isInserted !== true && inside === undefined)
      this.#passedPlace = Math.max(this.#passedPlace, after)
  }
}
