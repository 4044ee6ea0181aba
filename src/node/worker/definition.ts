import type { QueueClient } from '../../jobs/api/queue-client.ts'

interface Started {
  readonly ready?: Promise<void>
  readonly running?: number
  stop(): Promise<void>
}

/** A workflow or a consumer of a worker. It is started anew on the client of each session. */
export class Definition {
  /** The outcome of the latest declaration that the database has answered. */
  declared: Promise<void> | undefined
  readonly #start: (client: QueueClient) => Started
  readonly #started = new Map<QueueClient, Started>()

  constructor(start: (client: QueueClient) => Started) {
    this.#start = start
  }

  get running(): number {
    return [...this.#started.values()].reduce((sum, { running = 0 }) => sum + running, 0)
  }

  /** Resolves when its queue is declared. A workflow reports a refused declaration itself. */
  async startOn(client: QueueClient): Promise<void> {
    const started = this.#start(client)
    const { ready = Promise.resolve() } = started
    this.#started.set(client, started)
    await ready.catch(() => {})
    if (this.#started.has(client)) this.declared = ready
  }

  /** Resolves when its running handlers have ended. */
  async stopOn(client: QueueClient): Promise<void> {
    await this.#started.get(client)?.stop()
    this.forget(client)
  }

  forget(client: QueueClient): void {
    this.#started.delete(client)
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#started.keys()].map((client) => this.stopOn(client)))
  }
}
