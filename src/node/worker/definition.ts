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
  readonly queue: string
  readonly #start: (client: QueueClient) => Started
  readonly #kind: 'consumer' | 'workflow'
  /** A session has no value here while it creates the queue. */
  readonly #started = new Map<WorkerSession, Started | undefined>()
  /** A declaration that a stop has cut short was not refused. */
  readonly #stopping = new WeakSet<WorkerSession>()

  constructor(
    kind: 'consumer' | 'workflow',
    queue: string,
    start: (client: QueueClient) => Started,
  ) {
    this.#kind = kind
    this.queue = queue
    this.#start = start
  }

  get running(): number {
    return [...this.#started.values()].reduce((sum, one) => sum + (one?.running ?? 0), 0)
  }

  isOn(session: WorkerSession): boolean {
    return this.#started.has(session)
  }

  /**
   * Resolves when its queue exists, or is left to another deployment. The workflow or consumer
   * itself reports a failure.
   */
  async startOn(session: WorkerSession): Promise<void> {
    this.#started.set(session, undefined)
    const admitted = session.queues.deployments.admits(this.queue)
    if (!(await admitted.catch(() => false))) {
      if (!this.#started.delete(session)) return
      this.declared = admitted.then(() => {})
      return this.declared.catch(() => {})
    }
    // No send creates the queue of a consumer.
    const created =
      this.#kind === 'consumer' ? session.queues.create(this.queue) : Promise.resolve()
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
