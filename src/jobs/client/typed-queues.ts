/** The methods of queues, typed by the API of an application. */

import type {
  ConsumedPayload,
  HandlerResult,
  JobChunk,
  JobProgress,
  JobResult,
  QueueName,
  SentPayload,
} from '../../core/client/contract/api-types.ts'
import type { Batch, ConsumeBatchOptions } from './batch-consumer.ts'
import type { ConsumeOptions, Consumer } from './consumer-api.ts'
import type { Job, JobOwner, SubmitOptions } from './job-api.ts'
import type { DeclaredQueue, QueueOptions } from './management-api.ts'
import type { SendOptions } from './queue-sender.ts'
import type { QueuedMessage } from './queued-message.ts'

/** The typed queue methods that clients and nodes share. They are documented on `Client`. */
export interface TypedQueueMethods<A> {
  /** See {@link Client.declareQueue}. */
  declareQueue(queue: QueueName<A>, options?: QueueOptions): Promise<DeclaredQueue>
  /** See {@link Client.send}. */
  send<Q extends QueueName<A>>(
    queue: Q,
    payload: SentPayload<A, Q>,
    options?: SendOptions,
  ): Promise<string>
  /** See {@link Client.submit}. */
  submit<Q extends QueueName<A>>(
    queue: Q,
    payload: SentPayload<A, Q>,
    options?: SubmitOptions,
  ): Promise<Job<JobResult<A, Q>, JobChunk<A, Q>, JobProgress<A, Q>>>
  /** See {@link Client.job}. */
  job<Q extends QueueName<A>>(
    queue: Q,
    id: string,
    options?: JobOwner,
  ): Job<JobResult<A, Q>, JobChunk<A, Q>, JobProgress<A, Q>>
  /** See {@link Client.consume}. */
  consume<Q extends QueueName<A>>(
    queue: Q,
    handle: (
      message: QueuedMessage<ConsumedPayload<A, Q>, JobChunk<A, Q>, JobProgress<A, Q, unknown>>,
    ) => HandlerResult<A, Q>,
    options?: ConsumeOptions,
  ): Consumer
  /** See {@link Client.consumeBatch}. */
  consumeBatch<Q extends QueueName<A>>(
    queue: Q,
    handle: (
      messages: QueuedMessage<ConsumedPayload<A, Q>, JobChunk<A, Q>, JobProgress<A, Q, unknown>>[],
      batch: Batch,
    ) => unknown,
    options?: ConsumeBatchOptions,
  ): Consumer
}
