import { MpregError } from '../../../wire/index.ts'

/** No node of a cluster can create a queue. */
export class NoQueueNodeError extends MpregError {
  override readonly name = 'NoQueueNodeError'
  readonly code = 'no_queue_node'

  constructor(cluster: string) {
    super(
      `no node of cluster ${cluster} is known here that makes queues; start one with --enable-queue, or name a target_cluster that has some`,
    )
  }
}
