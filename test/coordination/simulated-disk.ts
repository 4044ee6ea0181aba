/**
 * The disk of a simulated member. Calls complete sequentially, each after a delay. A power loss
 * discards the pending calls, or only the most recent of them. Each call is atomic: it is stored
 * completely or not at all.
 */
import type { Random, Timers } from '../../src/core/base/index.ts'
import type { Promised, StateStorage } from '../../src/core/storage/index.ts'
import { createMemoryData, openMemoryStorage } from '../../src/jobs/storage/index.ts'

interface Call {
  readonly run: () => unknown
  readonly done: (result: unknown) => void
  readonly failed: (error: unknown) => void
}

export class SimulatedDisk {
  readonly #data = createMemoryData()
  /** The data of the separate journal, or undefined if this disk has none. */
  readonly #journal: ReturnType<typeof createMemoryData> | undefined
  #calls: Call[] = []
  #isBusy = false

  constructor(hasJournal = false) {
    this.#journal = hasJournal ? createMemoryData() : undefined
  }

  /** @param takesMs Returns the duration of the next call. */
  open(timers: Pick<Timers, 'after'>, takesMs: () => number): StateStorage {
    const { keys, logs } = openMemoryStorage(this.#data).now

    const next = (): void => {
      const [call] = this.#calls
      this.#isBusy = call !== undefined
      if (call === undefined) return
      timers.after(takesMs(), () => {
        if (this.#calls[0] !== call) return
        this.#calls.shift()
        try {
          call.done(call.run())
        } catch (error) {
          call.failed(error)
        }
        next()
      })
    }

    const asked = <Store extends object>(store: Store) =>
      new Proxy(store, {
        get:
          (target, name) =>
          (...args: readonly unknown[]) =>
            new Promise((done, failed) => {
              const run = () =>
                (target[name as keyof Store] as (...given: readonly unknown[]) => unknown)(...args)
              this.#calls.push({ run, done, failed })
              if (!this.#isBusy) next()
            }),
      }) as unknown as Promised<Store>

    const journal = this.#journal && asked(openMemoryStorage(this.#journal).now.logs)
    return {
      keys: asked(keys),
      logs: asked(logs),
      isDurable: true,
      opened: Promise.resolve(),
      close: async () => {},
      ...(journal && {
        journal: async () => ({ path: 'simulated', logs: journal, trouble: () => undefined }),
      }),
    }
  }

  /**
   * Simulates a power loss. A random prefix of the pending calls takes effect, and none of them
   * ever settles.
   */
  losePower(random: Random): void {
    const calls = this.#calls
    this.#calls = []
    this.#isBusy = false
    for (const { run } of calls.slice(0, random.int(calls.length + 1))) run()
  }
}
