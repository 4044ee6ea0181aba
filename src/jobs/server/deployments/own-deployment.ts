/** What a worker without a node knows of its own deployment, from one call to the next. */
import { hash } from 'node:crypto'
import type { Env, LogScope } from '../../../core/base/index.ts'
import type { KeyValueStore, Promised } from '../../../core/storage/index.ts'
import { DEPLOYMENT_RECORDS } from '../../storage/index.ts'
import { NO_TRIGGERS } from '../../wire/index.ts'
import { shortDigest } from '../events/event-jobs.ts'
import { mergedTriggers } from '../events/trigger-leases.ts'
import type { TriggerTable } from '../events/trigger-table.ts'
import type { QueueTriggers } from '../registry/queue-catalog.ts'
import { type Deployment, isLive, readRecord } from './deployment-record.ts'

export interface DeploymentIdentity {
  readonly application: string
  /** Without it, only their triggers tell deployments apart. */
  readonly id: string | undefined
  readonly number: number | undefined
  /** It is undefined if the host does not say. */
  readonly preview: boolean | undefined
  readonly allowPreview: boolean
}

const KEY_CHARACTERS = 8

export class OwnDeployment {
  readonly identity: DeploymentIdentity
  /** Whether the flag `tracksDeployments` is on. */
  readonly isTracked: boolean
  /** Set once the database has turned out not to be for this preview. */
  isRefused = false
  readonly #log: LogScope
  readonly #queues = new Map<string, Deployment>()
  readonly #warned = new Set<string>()

  constructor({ log }: Env, identity: DeploymentIdentity, { isTracked }: { isTracked: boolean }) {
    this.#log = log.scope('server')
    this.identity = identity
    this.isTracked = isTracked
  }

  /** This deployment as the record of each of its queues has it. */
  get queues(): ReadonlyMap<string, Deployment> {
    return this.#queues
  }

  get name(): string {
    const { application, id } = this.identity
    return id === undefined ? `a deployment of ${application}` : `deployment ${id}`
  }

  define(queue: string, triggers = NO_TRIGGERS): void {
    const { application, id, number } = this.identity
    const text = JSON.stringify([application, id, triggers, this.isTracked])
    const key = hash('sha256', text, 'base64url').slice(0, KEY_CHARACTERS)
    const hasLeases = this.isTracked ? undefined : true
    this.#queues.set(queue, { key, application, number, triggers, hasLeases })
  }

  /** Logs the first warning on each topic, and returns whether this one was the first. */
  warnOnce(topic: string, text: string): boolean {
    if (this.#warned.has(topic)) return false
    this.#warned.add(topic)
    this.#log.warn(text)
    return true
  }

  /**
   * Returns a function that gives the triggers for an event that this deployment sends. A new
   * deployment may not change a stored trigger yet, but its events already have the form that its
   * own triggers expect.
   */
  triggersWith(keys: Promised<KeyValueStore>): TriggerTable['own'] {
    if (!this.isTracked) return undefined
    return (stored) => Promise.all(stored.map((one) => this.#amended(one, keys)))
  }

  async #amended(stored: QueueTriggers, keys: Promised<KeyValueStore>): Promise<QueueTriggers> {
    const own = this.#queues.get(stored.name)
    if (own === undefined || own.triggers === stored.triggers || this.isRefused) return stored
    const triggers = mergedTriggers([stored.triggers, own.triggers])
    if (triggers === stored.triggers) return stored
    const record = () => keys.get(DEPLOYMENT_RECORDS, shortDigest(stored.name), 0)
    const counts = this.identity.preview || isLive(readRecord(await record()), own)
    return counts ? { ...stored, triggers } : stored
  }
}
