/** The calls and sends that one run of a function or handler has made, and the time they took. */

/** One nested call or send, as its caller saw it. It travels and is served in this form. */
export interface NestedStep {
  /** The id of the request or message. It is empty if that is not known. */
  id: string
  name: string
  /** The time from the start of the enclosing run. */
  readonly offset_ms: number
  /** Null until it has ended. */
  ms: number | null
  error: string
}

/** Further steps count for the nested time, but are not listed. */
export const STEPS_MAX = 50

export class NestedWork {
  readonly steps: NestedStep[] = []
  /** The records of the steps that have failed. They learn if the run succeeds all the same. */
  failures: { tolerated(): void }[] | undefined
  #openCount = 0
  #openSinceMs = 0
  #endedMs = 0

  begin(name: string, id: string, offsetMs: number): NestedStep {
    if (this.#openCount++ === 0) this.#openSinceMs = offsetMs
    const step = { id, name, offset_ms: offsetMs, ms: null, error: '' }
    if (this.steps.length < STEPS_MAX) this.steps.push(step)
    return step
  }

  end(step: NestedStep, offsetMs: number): void {
    step.ms = offsetMs - step.offset_ms
    if (--this.#openCount === 0) this.#endedMs += offsetMs - this.#openSinceMs
  }

  /** Returns the time during which at least one step was open, up to the given offset. */
  unionMs(offsetMs: number): number {
    const openMs = this.#openCount === 0 ? 0 : Math.max(0, offsetMs - this.#openSinceMs)
    return Math.min(offsetMs, this.#endedMs + openMs)
  }
}
