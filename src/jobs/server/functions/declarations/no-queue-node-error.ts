import { MpregError } from '../../../../core/wire/index.ts'

/** No node of a cluster can create a queue. */
export class NoQueueNodeError extends MpregError {
  override readonly name = 'NoQueueNodeError'
  readonly code = 'no_queue_node'

  constructor(cluster: string) {
    super(
      `this node knows no node of cluster ${cluster} that has queues enabled; start one with --enable-queue, or set target_cluster to a cluster that has one`,
    )
  }
}
