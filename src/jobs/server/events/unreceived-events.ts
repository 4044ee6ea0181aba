/**
 * Warns if a run waits for an event that no workflow takes. The worker of a workflow with triggers
 * looks for such events itself. Any other worker does not know that the cluster has events.
 */
import type { Env } from '../../../core/base/index.ts'
import { workflowOfQueue } from '../../../core/wire/index.ts'
import { NO_TRIGGERS } from '../../wire/index.ts'
import { isWaitForSignal } from '../front/jobs/run-waits.ts'
import type { QueueRegistry } from '../registry/queue-registry.ts'

const LOOK_INTERVAL_MS = 30_000
const NAMES_MAX = 1_000

export class UnreceivedEvents {
  readonly #env: Env
  readonly #queues: QueueRegistry
  /** The names that have been sent since the last look. */
  readonly #names = new Set<string>()
  readonly #reported = new Set<string>()
  #lookedMs = Number.NEGATIVE_INFINITY

  constructor(env: Env, queues: QueueRegistry) {
    this.#env = env
    this.#queues = queues
  }

  /** Call it for each event without a trigger. Rejects with `StorageError`. */
  async note(event: string): Promise<void> {
    if (this.#reported.has(event) || this.#reported.size >= NAMES_MAX) return
    if (this.#names.size < NAMES_MAX) this.#names.add(event)
    const nowMs = this.#env.clock.monotonic()
    if (nowMs - this.#lookedMs < LOOK_INTERVAL_MS) return
    this.#lookedMs = nowMs
    const names = [...this.#names]
    this.#names.clear()
    for (const queue of this.#queues.list()) {
      const workflow = workflowOfQueue(queue.name)
      if (workflow === undefined || (queue.config.triggers ?? NO_TRIGGERS) !== NO_TRIGGERS) continue
      const groups = await queue.openGroups()
      for (const name of names)
        if (groups.some(({ wait }) => isWaitForSignal(wait, name))) this.#report(workflow, name)
    }
  }

  #report(workflow: string, event: string): void {
    this.#reported.add(event)
    this.#env.log
      .scope('queue')
      .warn(
        `event '${event}' has reached no workflow, although a run of '${workflow}' waits for that name. Give that workflow the option receives: { event: '${event}', key }, where key names the field that has the id of the run`,
      )
  }
}
