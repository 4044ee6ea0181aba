/** What the queue system offers to the other parts of its node. `ServedQueues` implements it. */

import type { Call } from '../../../core/rpc/index.ts'
import type {
  OutputNews,
  OutputPage,
  OutputRequest,
  QueueConfig,
  QueueSendResult,
} from '../../wire/index.ts'
import type { QueueFault } from '../diagnosis/faults.ts'
import type { KnownConsumer } from '../front/counts/known-consumer.ts'
import type { MaybePromise } from '../front/intake.ts'
import type { Queue } from '../front/queue.ts'
import type { LocalCatalog } from '../registry/local-catalog.ts'
import type { QueueRegistry } from '../registry/queue-registry.ts'
import type { FabricQueues } from '../remote/fabric-queues.ts'

export interface QueueApi extends Pick<QueueRegistry, 'get' | 'list'> {
  readonly registry: QueueRegistry
  /** The catalog of the registry, unless the queues are in PostgreSQL. */
  readonly local: LocalCatalog | undefined
  readonly anywhere: FabricQueues
  readonly port: Port
  readonly outputs: {
    read(queue: Queue, id: string, request: OutputRequest): Promise<OutputPage>
    /** Takes a `fabric-output` frame. */
    receive(from: string, news: OutputNews): void
  }
  /** Returns the consumers that asked for messages within the last hour, most recent first. */
  asked(queue: string): readonly KnownConsumer[]
  /** Returns the problems of a queue, with the root cause first. */
  faultsOf(queue: Queue): readonly QueueFault[]
  /** Retries a job. Resolves with false unless it had failed, expired or been cancelled. */
  retryJob(queue: Queue, id: string): Promise<boolean>
  /** Runs a send that is not part of a call, and records it as this process's own. */
  measured<T extends MaybePromise<QueueSendResult>>(queue: string, send: () => T): T
  /**
   * Records that this process has asked for a queue of its own. Such a queue does not claim its
   * name for the cluster.
   */
  noteCreation(name: string, given: Partial<QueueConfig> | undefined, isNew: boolean): void
}

/** A call whose arguments have been copied. */
export interface PortCall {
  readonly fun: string
  /**
   * The arguments in the form that a frame takes, in case the call must take that way after all.
   */
  readonly args: readonly unknown[]
  readonly kwargs: Readonly<Record<string, unknown>>
  /** Returns the answer or a promise of it. The answer of another node is still `RawJson`. */
  run(call: Call): unknown
  /** Returns the caller's copy of an answer. */
  read(answer: unknown): unknown
}

/** How a node sees the port of its queues. functions/port.ts implements it. */
export interface Port {
  /** Returns undefined if the call must take the way of a frame. */
  prepare(
    fun: string,
    given: readonly unknown[],
    named?: Readonly<Record<string, unknown>>,
  ): PortCall | undefined
}
