/** Keeps the order of the signals that wait for one closed run. */
import { KeyedMutex } from '../../../core/base/index.ts'

export class SignalLines {
  readonly #lines = new KeyedMutex()
  /** The number of signals that wait for each closed run. */
  readonly #waiting = new Map<string, number>()

  /**
   * A signal takes its place in the line when it arrives, because the answers to first attempts can
   * come in any order. Those attempts run concurrently as long as no signal waits.
   * @param attempt Resolves with `'ending'` if the run is closed.
   * @param repeat Is then called once the earlier signals have their answers.
   */
  async send(
    run: string,
    attempt: () => Promise<unknown>,
    repeat: () => Promise<unknown>,
  ): Promise<unknown> {
    const first = this.#waiting.has(run) ? Promise.resolve('ending') : attempt()
    const last = this.#lines.run(run, async () => ((await first) === 'ending' ? repeat() : first))
    if ((await first) !== 'ending') return first
    this.#count(run, 1)
    try {
      return await last
    } finally {
      this.#count(run, -1)
    }
  }

  #count(run: string, change: number): void {
    const count = (this.#waiting.get(run) ?? 0) + change
    if (count === 0) this.#waiting.delete(run)
    else this.#waiting.set(run, count)
  }
}
