/** A queue of the PostgreSQL engine whose store has only the methods that a test gives it. */
import type { Env } from '../../src/core/base/index.ts'
import { PostgresQueue } from '../../src/jobs/server/engines/postgres/postgres-queue.ts'
import { QUEUES_PRESETS, queueConfig } from '../../src/jobs/server/front/config.ts'
import type { PostgresQueueStore } from '../../src/jobs/storage/index.ts'
import type { QueueConfig } from '../../src/jobs/wire/index.ts'

export function fakePostgresQueue(
  env: Env,
  methods: Readonly<Record<string, unknown>> & { readonly jobs?: object },
  options: Partial<QueueConfig> = {},
): PostgresQueue {
  const store = {
    wakes: { wake() {} },
    ...methods,
    jobs: {
      signals: { followLate: () => () => {}, starts: { follow: () => () => {} } },
      steps: { followDue: () => () => {} },
      ...methods.jobs,
    },
  } as unknown as PostgresQueueStore
  const config = queueConfig('q', options, QUEUES_PRESETS.standard.queue)
  return new PostgresQueue({ env, name: 'q', config, number: 1, id: 'q', store, onDelivered() {} })
}
