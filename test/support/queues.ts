/** Queues without a node, with the blocking calls that keep unit tests short. */

import { LocalQueue } from '../../src/jobs/server/engines/local/local-queue.ts'
import type { LocalQueueInit } from '../../src/jobs/server/engines/local/local-queue-state.ts'
import type { QueuesConfig } from '../../src/jobs/server/front/config.ts'
import {
  LocalCatalog,
  type LocalCatalogDeps,
} from '../../src/jobs/server/registry/local-catalog.ts'
import { QueueRegistry } from '../../src/jobs/server/registry/queue-registry.ts'
import { LegacyQueues, legacyQueue, type Queue } from '../../src/jobs/server/serving/legacy-api.ts'

export type { Queue, Queues } from '../../src/jobs/server/serving/legacy-api.ts'

export type TestQueue = LocalQueue & Queue

export function createQueue(init: LocalQueueInit): TestQueue {
  return legacyQueue(new LocalQueue(init)) as TestQueue
}

/** Returns the queues as applications see them, with the registry and catalog behind them. */
export function createQueues(deps: LocalCatalogDeps, config: QueuesConfig) {
  const local = new LocalCatalog(deps, config)
  const registry = new QueueRegistry(local)
  const queues = new LegacyQueues({
    local,
    registry,
    measured: (_queue, send) => send(),
    noteCreation() {},
  })
  return Object.assign(queues, { local, registry })
}
