/**
 * Finds the queues without a consumer from the database alone. A passive node has no consumers of
 * its own, and no time to watch those of others.
 */
import { workflowOfQueue } from '../../../core/wire/index.ts'
import type { PostgresQueueStore } from '../../storage/index.ts'
import type { QueueFacts, QueueTrouble } from '../front/counts/fact-types.ts'
import type { Queue } from '../front/queue.ts'
import { DAILY_SECONDS } from './absences.ts'

/** A scheduler that calls the workers every five minutes may be somewhat late. */
const WORKFLOW_GRACE_SECONDS = 600

export class StoredAbsences {
  /** For how long each queue's ready messages have certainly had no consumer. */
  #seconds = new Map<string, number>()

  /** Rejects with `StorageError`. */
  async look(queues: readonly Queue[], store: PostgresQueueStore): Promise<void> {
    const waiting = queues.filter((queue) => queue.statistics().current_queue_size > 0)
    const unserved = waiting.length === 0 ? new Map() : await store.unservedSeconds()
    const found = waiting.map(async (queue): Promise<[string, number]> => {
      const ready = (await queue.openGroups()).find(({ state }) => state === 'ready')
      const waited = (ready?.oldestMs ?? 0) / 1000
      return [queue.name, Math.min(waited, unserved.get(queue.name) ?? waited)]
    })
    this.#seconds = new Map(await Promise.all(found))
  }

  of({ config, name }: Queue): QueueTrouble & Pick<QueueFacts, 'idle_seconds'> {
    const seconds = this.#seconds.get(name) ?? 0
    if (seconds < WORKFLOW_GRACE_SECONDS) return { idle_seconds: 0 }
    return {
      idle_seconds: seconds,
      unattended_seconds: seconds,
      grace_seconds: workflowOfQueue(name) === undefined ? DAILY_SECONDS : WORKFLOW_GRACE_SECONDS,
      consumer_interval_seconds: config.consumer_interval_seconds ?? undefined,
    }
  }
}
