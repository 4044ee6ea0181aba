/**
 * The disk of a simulated member: a call is done after a while, one after the other. A machine that
 * loses its power loses the calls that were not done, or the last of them: each is there as a
 * whole, or not at all.
 */
import type { Random, Timers } from '../../src/base/index.ts'
import {
  createMemoryData,
  openMemoryStorage,
  type Promised,
  type StateStorage,
} from '../../src/storage/index.ts'

interface Call {
  readonly run: () => unknown
  readonly done: (result: unknown) => void
  readonly failed: (error: unknown) => void
}

export class SimulatedDisk {
  readonly #data = createMemoryData()
  /** Undefined: it has none. */
  readonly #journal: ReturnType<typeof createMemoryData> | undefined
  #calls: Call[] = []
  #isBusy = false

  constructor(hasJournal = false) {
    this.#journal = hasJournal ? createMemoryData() : undefined
  }

  /** @param takesMs how long the next call takes */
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

  /** Nobody hears of the calls under way any more. */
  losePower(random: Random): void {
    const calls = this.#calls
    this.#calls = []
    this.#isBusy = false
    for (const { run } of calls.slice(0, random.int(calls.length + 1))) run()
  }
}
