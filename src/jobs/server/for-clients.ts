/**
 * The queue system for a client that has only the database. It has the engine and the job service
 * of a node, but no fabric and no background work. Each call has done all its work when it returns.
 */

import type { Env } from '../../core/base/index.ts'
import type { Keyring } from '../encryption/index.ts'
import type { ClientStore } from '../storage/index.ts'
import type { OwnDeployment } from './deployments/own-deployment.ts'
import { databaseErasureHost } from './erasure/erasure-host.ts'
import { Erasures } from './erasure/erasures.ts'
import { FRAME_BYTES_MAX, roomWithin } from './front/frame-room.ts'
import type { Queue } from './front/queue.ts'
import { followStarts } from './jobs/committed-starts.ts'
import { ClientCatalog } from './registry/client-catalog.ts'
import { QueueAccess } from './registry/queue-access.ts'
import { QueueRegistry } from './registry/queue-registry.ts'
import type { DirectValues } from './service/direct-values.ts'
import { erasureOperation } from './service/erasure-operations.ts'
import { eventOperation } from './service/event-operation.ts'
import { JobService } from './service/job-service.ts'

/** The functions that a client may call. Those that add messages must know the queue's size. */
const FUNCTIONS: ReadonlyMap<string, 'adds' | 'other'> = new Map([
  ['queue_send', 'adds'],
  ['queue_send_many', 'adds'],
  ['queue_prepare_send', 'adds'],
  ['queue_job_submit', 'adds'],
  ['queue_job_submit_many', 'adds'],
  ['queue_job_start_or_signal', 'adds'],
  ['queue_job_prepare_start', 'adds'],
  ['queue_job_retry', 'adds'],
  ['queue_job_signal', 'other'],
  ['queue_job_prepare_signal', 'other'],
  ['queue_job_request', 'other'],
  ['queue_job_status', 'other'],
  ['queue_job_output', 'other'],
  ['queue_job_cancel', 'other'],
  ['queue_job_list', 'other'],
  ['queue_run_list', 'other'],
  ['queue_job_details', 'other'],
  ['queue_job_export', 'other'],
  ['queue_schedule', 'other'],
  ['queue_unschedule', 'other'],
  ['queue_schedule_pause', 'other'],
  ['queue_schedule_resume', 'other'],
  ['queue_schedule_trigger', 'adds'],
  ['queue_schedule_backfill', 'adds'],
  ['queue_job_fork', 'adds'],
  ['queue_erase', 'other'],
  ['queue_event_send', 'adds'],
])

export interface ClientQueuesOptions {
  readonly keyring?: Keyring | undefined
  readonly own?: OwnDeployment | undefined
}

export class ClientQueues {
  readonly #store: ClientStore
  readonly #catalog: ClientCatalog
  readonly service: JobService
  readonly #erasures: Erasures
  /** The releases of blocked jobs that are under way. */
  readonly #releases = new Set<Promise<void>>()
  /** The committed starts that calls have come across, and that are being carried out. */
  readonly #starts = new Set<Promise<void>>()

  /** @param env Its timers must not keep the process alive. */
  constructor(env: Env, store: ClientStore, { keyring, own }: ClientQueuesOptions) {
    const catalog = new ClientCatalog({
      env,
      keyring,
      store,
      messageBytesMax: roomWithin(FRAME_BYTES_MAX),
    })
    const queues = new QueueRegistry(catalog)
    const settings = { clusterId: store.cluster, clientMessageBytesMax: FRAME_BYTES_MAX }
    const host = { env, settings, nodeId: () => 'client' }
    const access = new QueueAccess(host, queues)
    this.service = new JobService({ host, queues }, access, {
      onDemand: catalog,
    })
    this.service.triggers.own = own
    this.#erasures = new Erasures({
      env,
      access,
      queues,
      jobs: this.service.jobs,
      host: databaseErasureHost(env, store.tables, {
        clusterId: store.cluster,
        leaveLimit: (name, ticket) => store.tables.limits.dropWaiter(name, ticket),
      }),
    })
    this.service.add([
      erasureOperation(access, this.#erasures, env),
      eventOperation(env, access, this.service.triggers),
    ])
    this.#store = store
    this.#catalog = catalog
    queues.observe({
      created: (queue) => {
        queue.jobs.followBlocked((id, isBlocked) => isBlocked && this.#release(queue, id))
        followStarts(env, queue, (work) => {
          this.#starts.add(work)
          void work.then(() => this.#starts.delete(work))
        })
      },
      removed: (queue) => this.service.jobs.outputs.forget(queue),
    })
  }

  /** Returns undefined for a function that needs a node. */
  valuesOf(fun: string): DirectValues | undefined {
    return FUNCTIONS.has(fun) ? this.service.valuesOf(fun) : undefined
  }

  /** Reads a queue that a call of this function needs. Rejects with `StorageError`. */
  lookUp(queue: string, fun?: string): Promise<void> {
    return this.#catalog.lookUp(queue, FUNCTIONS.get(fun ?? '') === 'adds')
  }

  /** Waits for the work that the calls so far have caused. */
  async finish(): Promise<void> {
    await Promise.all(this.#starts)
    await Promise.all(this.#releases)
    await this.service.jobs.holdsReleased()
    await this.#store.wakes.sent()
  }

  close(): void {
    this.#erasures.close()
    this.service.jobs.close()
    this.service.close()
    this.#catalog.close()
  }

  /**
   * `startOrSignal` and `retry` store a blocked job that waits for nothing. It is released
   * here, because a node behind a pooler looks for blocked jobs only every ten seconds.
   */
  #release(queue: Queue, id: string): void {
    const release = this.service.jobs
      .releaseIfFree(queue, id)
      .catch(() => false)
      .then((isReleased) => {
        if (!isReleased) this.#catalog.leaveToNodes(queue, id)
        this.#releases.delete(release)
      })
    this.#releases.add(release)
  }
}

export { type DeploymentIdentity, OwnDeployment } from './deployments/own-deployment.ts'
export type { DirectCall } from './service/direct-values.ts'
