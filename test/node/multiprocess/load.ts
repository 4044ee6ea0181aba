/** Keeps a fixed number of calls to `work` in program.ts in flight, each with a unique id. */
export interface Worked {
  readonly id: number
  readonly pid: number
}

const IN_FLIGHT = 32

export class Load {
  readonly answered: Worked[] = []
  readonly failed = new Map<number, unknown>()
  /** The id of the process that kills itself during the next call that it runs. */
  victim: number | undefined
  sent = 0
  #isStopped = false
  readonly #callers: Promise<void>[]

  constructor(client: { call(fun: string, ...args: unknown[]): Promise<unknown> }) {
    this.#callers = Array.from({ length: IN_FLIGHT }, async () => {
      while (!this.#isStopped) {
        const id = this.sent++
        await client.call('work', id, this.victim ?? 0).then(
          (worked) => this.answered.push(worked as Worked),
          (error) => this.failed.set(id, error),
        )
      }
    })
  }

  /** The ids of the processes that have answered a call. */
  get pids(): Set<number> {
    return new Set(this.answered.map(({ pid }) => pid))
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await Promise.all(this.#callers)
  }
}
