/** What the queue system offers to the other parts of its node. `ServedQueues` implements it. */

import type { OutputNews, OutputPage, OutputRequest, QueueSendResult } from '../../wire/index.ts'
import type { QueueFault } from '../diagnosis/faults.ts'
import type { Erasures } from '../erasure/erasures.ts'
import type { KnownConsumer } from '../front/counts/known-consumer.ts'
import type { MaybePromise } from '../front/intake.ts'
import type { Queue } from '../front/queue.ts'
import type { QueueRegistry } from '../registry/queue-registry.ts'
import type { FabricQueues } from '../remote/fabric-queues.ts'
import type { JobService } from '../service/job-service.ts'

export interface QueueApi extends Pick<QueueRegistry, 'get' | 'list'> {
  readonly registry: QueueRegistry
  readonly anywhere: FabricQueues
  readonly service: JobService
  readonly erasures: Erasures
  readonly sendsTestEvents: boolean
  readonly outputs: {
    read(queue: Queue, id: string, request: OutputRequest): Promise<OutputPage>
    /** Takes a `fabric-output` frame. */
    receive(from: string, news: OutputNews): void
  }
  /** Returns the consumers that asked for messages within the last hour, most recent first. */
  asked(queue: string): readonly KnownConsumer[]
  /** Returns the problems of a queue, with the root cause first. */
  faultsOf(queue: Queue): readonly QueueFault[]
  /**
   * Takes the queues of the serverless workers that are called in time, which need no other
   * consumer.
   */
  noteCalledWorkers(queues: ReadonlySet<string>): void
  /** Retries a job. Resolves with false unless it had failed, expired or been cancelled. */
  retryJob(queue: Queue, id: string): Promise<boolean>
  /** Runs a send that is not part of a call, and records it as this process's own. */
  measured<T extends MaybePromise<QueueSendResult>>(queue: string, send: () => T): T
}
