/** `node.queues`: the queues of the node itself, with the methods that clients have. */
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
 * Methods of clients whose names the queues of a node do not use. They find a queue on whichever
 * node has it.
 */
export type SharedMethod = 'deadLetters' | 'pause' | 'peek' | 'purge' | 'redrive' | 'resume'

/**
 * `create`, `remove`, `list`, `info`, `unschedule`, `routeTopic` and `unrouteTopic` answer at once,
 * about the queues of this node. Those of `node.anywhere.queues` ask whichever node has the queue.
 *
 * `send` and `submit` take a topic before the payload, and no contract refuses them. Programs use
 * `node.send` and `node.submit`.
 */
export interface NodeQueues extends OwnQueues, Pick<QueueManagement, SharedMethod> {
  /** The same as `node.consume`. */
  readonly consume: Client['consume']
  /** The same as `node.consumeBatch`. */
  readonly consumeBatch: Client['consumeBatch']
  /**
   * Creates a queue on this node; false when the name is taken or there are too many.
   * @throws QueueOptionError, QueueNameError
   */
  create(name: string, options?: QueueOptions): boolean
  /** The same with the names of the wire, such as `max_retries`. */
  create(name: string, config?: Partial<QueueConfig>): boolean
  /** See {@link QueueManagement.schedule}. */
  schedule(
    ...given: Parameters<QueueManagement['schedule']>
  ): ReturnType<QueueManagement['schedule']>
  /**
   * The same for a queue of this node, as its store has a schedule.
   * @returns undefined when there is no such queue
   */
  schedule(name: string, init: ScheduleInit): QueueSchedule | undefined
}

export function programQueues(own: OwnQueues, client: InProcessClient): NodeQueues {
  const anywhere = client.queues
  const { deadLetters, pause, peek, purge, redrive, resume } = anywhere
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
    schedule: schedule as NodeQueues['schedule'],
  }
}
