/** Implements `node.queues`: the node's own queues, extended with the client's methods. */
import { isThenable, snakeCased } from '../../base/index.ts'
import type {
  Client,
  InProcessClient,
  QueueManagement,
  QueueOptions,
} from '../../client/for-nodes.ts'
import type { NodeQueues as OwnQueues, ScheduleInit } from '../../systems/queue/index.ts'
import type { QueueConfig, QueueSchedule } from '../../wire/index.ts'

/**
 * The client methods whose names do not clash with those of the node's own queues. They find a
 * queue on whichever node has it.
 */
export type SharedMethod =
  | 'deadLetters'
  | 'pause'
  | 'peek'
  | 'purge'
  | 'redrive'
  | 'resume'
  | 'update'

/**
 * `create`, `remove`, `list`, `info`, `unschedule`, `routeTopic` and `unrouteTopic` answer at once,
 * about the queues of this node. Those of `node.anywhere.queues` ask whichever node has the queue.
 *
 * `send` and `submit` take a topic before the payload, and no contract refuses them. Programs use
 * `node.send` and `node.submit`.
 */
export interface NodeQueues extends OwnQueues, Pick<QueueManagement, SharedMethod> {
  /** @deprecated Use `node.consume`. */
  readonly consume: Client['consume']
  /** @deprecated Use `node.consumeBatch`. */
  readonly consumeBatch: Client['consumeBatch']
  /**
   * Creates a queue on this node. Returns false if the name is taken or the node has too many
   * queues.
   * @throws {QueueOptionError} If an option is invalid.
   * @throws {QueueNameError} If the name is invalid.
   * @deprecated Use `node.declareQueue`. This method creates a separate queue in each process, does
   *   not update options, and throws with PostgreSQL.
   */
  create(name: string, options?: QueueOptions): boolean
  /**
   * Creates a queue on this node from options with their wire names, such as `max_retries`.
   * @deprecated Use `node.declareQueue`.
   */
  create(name: string, config?: Partial<QueueConfig>): boolean
  /** See {@link QueueManagement.schedule}. */
  schedule(
    ...given: Parameters<QueueManagement['schedule']>
  ): ReturnType<QueueManagement['schedule']>
  /**
   * Adds a schedule, given in its stored form, to a queue of this node.
   * @returns The schedule, or undefined if there is no such queue.
   */
  schedule(name: string, init: ScheduleInit): QueueSchedule | undefined
}

export function programQueues(own: OwnQueues, client: InProcessClient): NodeQueues {
  const anywhere = client.queues
  const { deadLetters, pause, peek, purge, redrive, resume, update } = anywhere
  const strip = (queue: string, payload: unknown): unknown => {
    const kept = client.checks?.stripMessage(queue, payload) ?? payload
    if (kept === payload || !isThenable(kept)) return kept
    // These methods cannot wait for an asynchronous schema.
    kept.then(undefined, () => {})
    return payload
  }
  const stripping: Partial<OwnQueues> = {
    send: (name, topic, payload, ...rest) => own.send(name, topic, strip(name, payload), ...rest),
    submit: (name, topic, payload, ...rest) =>
      own.submit(name, topic, strip(name, payload), ...rest),
    sendAnywhere: async (name, payload, init) => own.sendAnywhere(name, strip(name, payload), init),
    sendToClusters: async (name, payload, init) =>
      own.sendToClusters(name, strip(name, payload), init),
  }
  const schedule = (
    ...given: Parameters<QueueManagement['schedule']> | Parameters<OwnQueues['schedule']>
  ) =>
    typeof given[1] === 'string'
      ? anywhere.schedule(...(given as Parameters<QueueManagement['schedule']>))
      : own.schedule(given[0], given[1])
  return {
    ...own,
    ...(client.checks && stripping),
    consume: (...given) => client.consume(...given),
    consumeBatch: (...given) => client.consumeBatch(...given),
    create: (name: string, options: object = {}) => own.create(name, snakeCased(options)),
    deadLetters,
    pause,
    peek,
    purge,
    redrive,
    resume,
    update,
    schedule: schedule as NodeQueues['schedule'],
  }
}
