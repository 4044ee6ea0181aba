/** The open waits of one execution, in the order in which they get the signals of each name. */

/** The work of a step can await a lost wait again after any I/O, and nothing announces that. */
const INNER_PROBE_MS = 100

/** The members of `WaitStep` that are needed here. */
interface Wait {
  readonly signalNames: readonly string[]
  /** Whether only a decided race awaits it. */
  readonly isLost: boolean
  /** Whether the function awaited it once, and no longer seems to. */
  readonly seemsLeft: boolean
  /** Whether it is lost, and code between it and the race may still want its signal. */
  readonly mayListen: boolean
  readonly cancellation: object | undefined
  readonly hasUnusedSignal: boolean
  readonly isInsideAttempt: boolean
  probe(): Promise<void>
}

export class OpenWaits<W extends Wait> {
  readonly #lines = new Map<string, W[]>()
  /** The waits that began in the function's present reaction. */
  #new: W[] = []
  /** The waits that their latest probe has found lost. They keep this set up to date. */
  readonly lost = new Set<W>()

  /** After how many milliseconds {@link probe} is due, even if nothing else happens. */
  get probeMs(): number {
    for (const wait of this.lost)
      if (wait.isInsideAttempt && wait.hasUnusedSignal) return INNER_PROBE_MS
    return Number.POSITIVE_INFINITY
  }

  /** Returns the wait for this name that began last, among those that can take a signal. */
  newestFor(name: string): W | undefined {
    return this.#lines.get(name)?.findLast((wait) => !wait.isLost && !wait.cancellation)
  }

  /** Like {@link newestFor}, after a fresh probe. Call it only while the function is idle. */
  async probeNewest(name: string): Promise<W | undefined> {
    for (let wait = this.newestFor(name); wait !== undefined; wait = this.newestFor(name)) {
      await wait.probe()
      if (!wait.isLost) return wait
    }
    return undefined
  }

  add(wait: W): void {
    this.#new.push(wait)
    for (const name of wait.signalNames) {
      const line = this.#lines.get(name) ?? []
      this.#lines.set(name, line)
      line.push(wait)
    }
  }

  /** A wait that a later attempt asks for keeps its place, but is probed like a new one. */
  renew(wait: W): void {
    if (!this.#new.includes(wait)) this.#new.push(wait)
  }

  remove(wait: W): void {
    this.lost.delete(wait)
    for (const name of wait.signalNames) {
      const line = this.#lines.get(name) ?? []
      if (line.includes(wait)) line.splice(line.indexOf(wait), 1)
      if (line.length === 0) this.#lines.delete(name)
    }
  }

  /** Returns the wait that gets the next signal of this name. Only that one looks for it. */
  firstFor(name: string): W | undefined {
    const line = this.#lines.get(name) ?? []
    return (
      line.find((wait) => !wait.isLost && !wait.seemsLeft) ??
      line.findLast((wait) => !wait.isLost) ??
      line.findLast((wait) => wait.mayListen)
    )
  }

  /**
   * Probes the new waits, and the lost ones that leave a signal unused, because the function may
   * await them again. Call it whenever the function is idle. It returns undefined if there are
   * none.
   */
  probe(): Promise<unknown> | undefined {
    if (this.#new.length === 0 && this.lost.size === 0) return undefined
    const due = [...this.#new, ...[...this.lost].filter((wait) => wait.hasUnusedSignal)]
    this.#new = []
    return Promise.all(due.map((wait) => wait.probe()))
  }
}
