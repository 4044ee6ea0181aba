/** Queues without a node, with shorthands for unit tests. */

import { isThenable } from '../../src/core/base/index.ts'
import { LocalQueue } from '../../src/jobs/server/engines/local/local-queue.ts'
import type { LocalQueueInit } from '../../src/jobs/server/engines/local/local-queue-state.ts'
import type { QueuesConfig } from '../../src/jobs/server/front/config.ts'
import type { MaybePromise, OutgoingMessage } from '../../src/jobs/server/front/intake.ts'
import type { Queue as OpenQueue } from '../../src/jobs/server/front/queue.ts'
import type { Rejection } from '../../src/jobs/server/front/stored-message.ts'
import {
  LocalCatalog,
  type LocalCatalogDeps,
} from '../../src/jobs/server/registry/local-catalog.ts'
import { QueueRegistry } from '../../src/jobs/server/registry/queue-registry.ts'
import type {
  QueueConfig,
  QueueMessageGuarantee,
  QueueSendOptions,
  RouteShare,
} from '../../src/jobs/wire/index.ts'

type Sent = [
  topic: string,
  payload: unknown,
  guarantee?: QueueMessageGuarantee | undefined,
  options?: QueueSendOptions | undefined,
  id?: string | undefined,
  repeatKey?: string | undefined,
]

function messageOf(...[topic, payload, guarantee, options, id, repeatKey]: Sent): OutgoingMessage {
  return { topic, payload, guarantee, options, id, repeatKey }
}

/** A queue in memory answers at once. A durable one needs `sendDurably` and `durably`. */
function atOnce<T>(answer: MaybePromise<T>): T {
  if (isThenable(answer)) throw new Error('this queue answers with a promise')
  return answer as T
}

function withShorthands<Q extends OpenQueue>(queue: Q) {
  const { durably } = queue
  return Object.assign(queue, {
    send: (...sent: Sent) => atOnce(queue.enqueue(messageOf(...sent))),
    sendDurably: async (...sent: Sent) => queue.enqueue(messageOf(...sent)),
    acknowledge: (id: string, subscriberId: string, attempt?: number) =>
      atOnce(durably.acknowledge(id, subscriberId, attempt)),
    reject: (id: string, subscriberId: string, rejection: Rejection) =>
      atOnce(durably.reject(id, subscriberId, rejection)),
    redrive: (id?: string) => atOnce(durably.redrive(id)),
    deadLetters: (limit?: number, bytesMax?: number) =>
      atOnce(durably.deadLetters(limit, bytesMax)),
  })
}

export type Queue = ReturnType<typeof withShorthands<OpenQueue>>
export type TestQueue = LocalQueue & Queue
export type Queues = ReturnType<typeof createQueues>

export function createQueue(init: LocalQueueInit): TestQueue {
  return withShorthands(new LocalQueue(init))
}

export function createQueues(deps: LocalCatalogDeps, config: QueuesConfig) {
  const local = new LocalCatalog(deps, config)
  const registry = new QueueRegistry(local)
  return {
    local,
    registry,
    create: (name: string, given?: Partial<QueueConfig>) => local.create(name, given),
    remove: (name: string) => local.remove(name),
    routeTopic: (pattern: string, name: string, guarantee?: QueueMessageGuarantee) =>
      local.route(name, { pattern, guarantee }),
    shareTopic: (
      pattern: string,
      name: string,
      share: RouteShare,
      guarantee?: QueueMessageGuarantee,
    ) => local.route(name, { pattern, guarantee, share }),
    unrouteTopic: (pattern: string, name: string) => local.unroute(name, pattern),
    send: (name: string, ...sent: Sent) => atOnce(registry.send(name, messageOf(...sent))),
    sendDurably: async (name: string, ...sent: Sent) => registry.send(name, messageOf(...sent)),
    get(name: string): Queue | undefined {
      const queue = registry.get(name)
      return queue && withShorthands(queue)
    },
    list: (): Queue[] => registry.list().map(withShorthands),
    info: (name: string) => registry.info(name),
    restore: () => registry.restore(),
    close: () => registry.close(),
  }
}
