/**
 * Records an executor's error answers and timeouts in the table of measurements, and reads them
 * back in the forms that the monitoring protocol uses. Unlike `CallMeters`, it includes built-in
 * functions, and also works on a node without monitoring.
 */
import type { Clock } from '../../base/index.ts'
import type { Refusal, WorkMeter, WorkTable } from '../../telemetry/index.ts'
import { floatText } from '../../wire/index.ts'

export class ErrorAnswers {
  readonly #clock: Clock
  readonly #table: WorkTable
  readonly #answers: WorkMeter

  constructor(clock: Clock, table: WorkTable) {
    this.#clock = clock
    this.#table = table
    this.#answers = table.meter('error_answer', '')
  }

  /** Records that a request was admitted, and then answered with an error. */
  failed(): void {
    this.#answers.count()
  }

  /** Records that a request exceeded the limit of its connection. */
  overloaded(): void {
    this.#answers.lost('refused')
  }

  /** Records that a request has reached its deadline. {@link failed} must follow. */
  timedOut(): void {
    this.#answers.lost('expired')
  }

  /** Records that a local function was still running at the deadline of its request. */
  overran(fun: string, limitMs: number): void {
    const error = `still ran after ${floatText(limitMs / 1000)} s`
    const meter = this.#table.meter('overrun', fun)
    meter.note({ error, at: this.#clock.wall(), atMs: this.#clock.monotonic() })
    meter.failed(error)
  }

  totals(): Record<'failed' | 'overloaded' | 'timedOut', number> {
    const { count, losses } = this.#table.recent('error_answer').lifetime()
    return { failed: count, overloaded: losses?.refused ?? 0, timedOut: losses?.expired ?? 0 }
  }

  /**
   * Returns the functions that overran a deadline, as a node's facts list them. A built-in function
   * was waiting for other nodes, so the fault lies elsewhere and gets a different reason.
   */
  timeouts(isBuiltin: (fun: string) => boolean): Refusal[] {
    return this.#table
      .recent('overrun')
      .lastFailures(Number.POSITIVE_INFINITY)
      .map(({ last, name, times }) => ({
        kind: 'timeout',
        subject: name,
        reason: isBuiltin(name) ? 'waited' : 'expired',
        ...times,
        last_at: last.at,
        detail: last.error,
      }))
  }
}
