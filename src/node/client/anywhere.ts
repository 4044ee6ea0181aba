/** The part of the API that has the same names on a node and on a client. */
import type { Coordination } from '../../core/base/index.ts'
import type { QueueManagement } from '../../jobs/client/management-api.ts'

/**
 * The APIs that clients can use through any node. They also work on a node that has no queues or is
 * not a member of the coordination group.
 */
export interface Anywhere<Queues = Record<string, unknown>> {
  /** The queues of all nodes, like `client.queues`. */
  readonly queues: QueueManagement<Queues>
  /**
   * Locks, leaders and shared values, like `client.coordination`. They are kept by the nodes that
   * are members of the coordination group. Stop leaders before you stop the node.
   */
  readonly coordination: Coordination
}
