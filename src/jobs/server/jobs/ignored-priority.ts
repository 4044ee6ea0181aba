/** Warns if a run is given a priority that the queue of its workflow ignores. */
import type { Env } from '../../../core/base/index.ts'
import { workflowQueue } from '../../../core/wire/index.ts'
import type { QueueSendOptions } from '../../wire/index.ts'
import type { Queue } from '../front/queue.ts'

export class IgnoredPriorities {
  readonly #log: Env['log']
  readonly #warned = new WeakSet<Queue>()

  constructor(log: Env['log']) {
    this.#log = log
  }

  /** Warns once for each queue. */
  check(queue: Queue, { priority }: QueueSendOptions): void {
    if (!priority || queue.config.queue_type === 'priority' || this.#warned.has(queue)) return
    if (!queue.name.startsWith(workflowQueue(''))) return
    this.#warned.add(queue)
    this.#log
      .scope('queue')
      .warn(
        `queue ${queue.name} ignores the priority of its runs: define the workflow with { queue: { queueType: 'priority' } }`,
      )
  }
}
