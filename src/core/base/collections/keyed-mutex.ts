/** Runs tasks with the same key one after another, and tasks with different keys concurrently. */
export class KeyedMutex<K = string> {
  /** The most recently queued task of each key that has unfinished tasks. */
  readonly #latest = new Map<K, Promise<unknown>>()

  /** The number of keys that have unfinished tasks. */
  get size(): number {
    return this.#latest.size
  }

  /**
   * Runs `work` after the earlier tasks for the key have ended, even if they failed. If the key has
   * no unfinished task, `work` starts immediately.
   */
  run<T>(key: K, work: () => Promise<T>): Promise<T> {
    const before = this.#latest.get(key)
    const done = before === undefined ? work() : before.then(work, work)
    this.#latest.set(key, done)
    const end = (): void => {
      if (this.#latest.get(key) === done) this.#latest.delete(key)
    }
    done.then(end, end)
    return done
  }

  /**
   * Returns the promise of the most recently queued task for the key, or undefined if the key has
   * no unfinished task.
   */
  latest(key: K): Promise<unknown> | undefined {
    return this.#latest.get(key)
  }

  /** Resolves when all tasks queued so far have ended, whether they succeeded or failed. */
  async settled(): Promise<void> {
    await Promise.allSettled(this.#latest.values())
  }
}
