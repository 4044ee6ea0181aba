/**
 * Opens queues in a directory in the same way as a node. It is used by the processes that are
 * killed, and by the check that runs afterwards.
 */

import { createRealEnv, silentLog } from '../../../src/core/base/index.ts'
import { TopicExchange } from '../../../src/core/pubsub/index.ts'
import { QUEUES_PRESETS } from '../../../src/jobs/server/front/config.ts'
import type { LocalQueueStorage } from '../../../src/jobs/storage/index.ts'
import type { SqliteOptions } from '../../../src/node/storage/index.ts'
import { createQueues, type Queues } from '../../support/queues.ts'

/** The queue `keyed` delivers only one message per key at a time. */
export const QUEUES = ['fifo', 'priority', 'keyed'] as const
/**
 * The consumer of this queue is already waiting for each message, and receives it while it is still
 * being stored.
 */
export const DIRECT = 'direct'

export function optionsIn(
  directory: string,
  synchronous: SqliteOptions['synchronous'],
): SqliteOptions {
  return { directory, filename: 'mpreg.sqlite', node: 'Ada', synchronous, writeAheadLog: true }
}

export function openQueues(storage: LocalQueueStorage): Queues {
  const env = createRealEnv({ log: silentLog })
  const exchange = new TopicExchange(env, {
    backlog: { bytesMax: 1_000, retentionSeconds: 10, messagesPerTopicMax: 10 },
    subscriptionsPerOwnerMax: 9,
  })
  const queues = createQueues({ env, exchange, storage: () => storage }, QUEUES_PRESETS.standard)
  queues.restore()
  for (const name of [...QUEUES, DIRECT]) {
    const queue_type = name === 'priority' ? 'priority' : 'fifo'
    queues.create(name, {
      queue_type,
      max_size: 1_000_000,
      max_retries: 1_000_000,
      max_in_flight: 1_000_000,
    })
  }
  return queues
}
