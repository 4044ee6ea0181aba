/** The types of the worker that needs only PostgreSQL. */

import type { SentPayloads } from '../../core/client/contract/api-types.ts'
import type { ServerMethods } from '../../jobs/api/server-methods.ts'
import type { BatchHandler, ConsumeBatchOptions } from '../../jobs/client/batch-consumer.ts'
import type { ConsumeOptions, Consumer } from '../../jobs/client/consumer-api.ts'
import type { QueueManagement } from '../../jobs/client/management-api.ts'
import type { QueuedMessage } from '../../jobs/client/queued-message.ts'
import type { TypedQueueMethods } from '../../jobs/client/typed-queues.ts'
import type { DatabaseClient, DatabaseClientOptions } from '../../jobs/database-client/index.ts'
import type { UntypedWorkflowMethods, WorkflowMethods } from '../../jobs/workflows/workflow-api.ts'

/** The further options matter only for a client that defines workflows or consumers. */
export interface DatabaseWorkerOptions extends DatabaseClientOptions {
  /** Measurements show it in place of a node's name. The default is `worker`. */
  readonly name?: string | undefined
  /** The release of your application. The default is the variable `MPREG_RELEASE`. */
  readonly release?: string | undefined
  /** How many connections one call of `work` may open. The default is 4, and the minimum is 2. */
  readonly databaseConnectionsMax?: number | undefined
  /** Whether the outgoing requests of steps and handlers are measured. The default is true. */
  readonly detectDependencies?: boolean | undefined
  /** Whether the traces of failed and slow work are stored. The default is true. */
  readonly storeEvidence?: boolean | undefined
  /**
   * The channels and routing rules for alerts, as in a node's setting of this name. The calls of
   * `work` with `scheduled: true` send them.
   */
  readonly alerting?: object | undefined
  /** How long ended jobs are kept. The default is a day, and a longer time of the nodes applies. */
  readonly jobOutcomeSeconds?: number | undefined
  /** How many ended jobs each queue keeps. By default, only the time applies. */
  readonly jobOutcomesMax?: number | undefined
  /** Describes this deployment. On Vercel and AWS Lambda, the defaults come from the host. */
  readonly deployment?: DeploymentOptions | undefined
}

export interface DeploymentOptions {
  /** It differs for each deploy. Without a host's id, the default is the `number` or `release`. */
  readonly id?: string | undefined
  /** It grows with each deploy, like the time of the build. */
  readonly number?: number | undefined
  /** Tells apart applications that define the same workflow. Each has its current deployment. */
  readonly application?: string | undefined
  /** Whether this is a preview of a branch. */
  readonly preview?: boolean | undefined
  /** Lets a preview work on any database, even on that of production or on a copy of it. */
  readonly allowPreview?: boolean | undefined
}

export interface WorkOptions {
  /**
   * The call returns within this time, and sooner if nothing more is due in it. Choose a few
   * seconds less than the time limit of your host. Without it, the worker goes on until it is
   * closed.
   */
  readonly forMs?: number | undefined
  /**
   * The time that a step or a handler can count on. None begins once less is left. The default is a
   * fifth of `forMs`.
   */
  readonly stepMs?: number | undefined
  /** Set it in the call that your host's scheduler makes, and in no other. */
  readonly scheduled?: boolean | undefined
}

export interface WorkResult {
  /**
   * When there is next something to do, which may be now. It is null if only a new run, message or
   * signal can bring further work.
   */
  readonly nextDueAt: Date | null
}

export interface WorkHealth {
  /** It is false if a problem is critical, or if the scheduler has stopped. */
  readonly isHealthy: boolean
  /** When the scheduler has last called this worker, if that is on record. */
  readonly scheduledAt: Date | null
  /** The problems of all workers on the database, with the most severe first. */
  readonly problems: readonly WorkProblem[]
}

export interface WorkProblem {
  readonly code: string
  readonly severity: 'critical' | 'warning'
  readonly summary: string
  readonly remedy: string
}

/** What a worker has besides the methods of a client and those that define its work. */
export interface WorkMethods {
  /**
   * Works on the workflows and consumers that are defined, fires schedules, and prunes ended jobs.
   * Before it returns, it hands back its open runs, stores its measurements and disconnects. Calls
   * that overlap share their work.
   */
  work(options?: WorkOptions): Promise<WorkResult>
  /**
   * Creates or migrates the schema, and declares the queues of the workflows. The first call of a
   * worker does that too, but a long migration may not fit into the time limit of a function.
   */
  setUp(): Promise<void>
  /**
   * Runs `work`. Inside a step or a handler, it records that as a request to the dependency `name`.
   */
  measure<T>(name: string, work: () => T): Promise<Awaited<T>>
}

/** A client that can also do the work. Its definitions run only during a call of `work`. */
export interface DatabaseWorker<A = unknown>
  extends DatabaseClient<A>,
    ServerMethods<A>,
    WorkMethods,
    Pick<WorkflowMethods<A>, 'workflow'>,
    Pick<TypedQueueMethods<A>, 'consume' | 'consumeBatch' | 'declareQueue'> {
  /** Starts, finds and schedules runs. */
  readonly workflows: DatabaseClient<A>['workflows']
  /** Manages the schedules of queues. */
  readonly queues: Pick<QueueManagement<SentPayloads<A>>, 'schedule' | 'unschedule'>
}

/** The same without a contract, where each function declares the type of its input. */
export interface UntypedDatabaseWorker
  extends DatabaseClient,
    ServerMethods,
    WorkMethods,
    Pick<UntypedWorkflowMethods, 'workflow'>,
    Pick<TypedQueueMethods<unknown>, 'declareQueue'> {
  /** Starts, finds and schedules runs. */
  readonly workflows: DatabaseWorker['workflows']
  /** Manages the schedules of queues. */
  readonly queues: Pick<QueueManagement, 'schedule' | 'unschedule'>
  /** Defines the handler of a queue's messages and jobs. */
  consume<T = unknown>(
    queue: string,
    handle: (message: QueuedMessage<T>) => unknown,
    options?: ConsumeOptions,
  ): Consumer
  /** Like `consume`, but passes several messages at a time. */
  consumeBatch<T = unknown>(
    queue: string,
    handle: BatchHandler<T>,
    options?: ConsumeBatchOptions,
  ): Consumer
}
