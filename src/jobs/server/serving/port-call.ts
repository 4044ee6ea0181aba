/** How a node sees the port of its queues. functions/port.ts implements it. */
import type { Call } from '../../../core/rpc/index.ts'

/** A call whose arguments have been copied. */
export interface PortCall {
  readonly fun: string
  /**
   * The arguments in the form that a frame takes, in case the call must take that way after all.
   */
  readonly args: readonly unknown[]
  readonly kwargs: Readonly<Record<string, unknown>>
  /** Returns the answer or a promise of it. The answer of another node is still `RawJson`. */
  run(call: Call): unknown
  /** Returns the caller's copy of an answer. */
  read(answer: unknown): unknown
}

export interface Port {
  /** Returns undefined if the call must take the way of a frame. */
  prepare(
    fun: string,
    given: readonly unknown[],
    named?: Readonly<Record<string, unknown>>,
  ): PortCall | undefined
}
