import type { QueueClient } from '../../jobs/api/queue-client.ts'
import type { WorkerSession } from './worker-session.ts'

interface Started {
  readonly ready?: Promise<void>
  readonly running?: number
  stop(): Promise<void>
}

/** A workflow or a consumer of a worker. It is started anew on the client of each session. */
export class Definition {
  /** The outcome of the latest declaration that the database has answered. */
  declared: Promise<void> | undefined
  /** The queue that it takes its work from. */
  readonly served: string | undefined
  readonly #start: (client: QueueClient) => Started
  readonly #queue: string | undefined
  /** A session has no value here while it creates the queue. */
  readonly #started = new Map<WorkerSession, Started | undefined>()
  /** A declaration that a stop has cut short was not refused. */
  readonly #stopping = new WeakSet<WorkerSession>()

  /**
   * @param queue The queue of a consumer. It is created if necessary, because no send does that.
   */
  constructor(start: (client: QueueClient) => Started, queue?: string, served = queue) {
    this.served = served
    this.#start = start
    this.#queue = queue
  }

  get running(): number {
    return [...this.#started.values()].reduce((sum, one) => sum + (one?.running ?? 0), 0)
  }

  /** Resolves when its queue exists. The workflow or consumer itself reports a failure. */
  async startOn(session: WorkerSession): Promise<void> {
    this.#started.set(session, undefined)
    const created =
      this.#queue === undefined ? Promise.resolve() : session.queues.create(this.#queue)
    await created.catch(() => {})
    if (!this.#started.has(session)) return
    const started = this.#start(session.client)
    const { ready = created } = started
    this.#started.set(session, started)
    await ready.catch(() => {})
    if (this.#started.has(session) && !this.#stopping.has(session)) this.declared = ready
  }

  /** Resolves when its running handlers have ended. */
  async stopOn(session: WorkerSession): Promise<void> {
    const started = this.#started.get(session)
    this.#stopping.add(session)
    if (started !== undefined) await started.stop()
    this.forget(session)
  }

  forget(session: WorkerSession): void {
    this.#started.delete(session)
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#started.keys()].map((session) => this.stopOn(session)))
  }
}
