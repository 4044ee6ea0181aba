/** What a worker without a node knows of its own deployment, from one call to the next. */
import { hash } from 'node:crypto'
import type { Env, LogScope } from '../../../core/base/index.ts'
import type { KeyValueStore, Promised } from '../../../core/storage/index.ts'
import { DEPLOYMENT_RECORDS } from '../../storage/index.ts'
import { NO_TRIGGERS } from '../../wire/index.ts'
import { shortDigest } from '../events/event-jobs.ts'
import { mergedTriggers } from '../events/trigger-leases.ts'
import type { QueueTriggers } from '../registry/queue-catalog.ts'
import { type Deployment, type DeploymentRecord, isLive, readRecord } from './deployment-record.ts'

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
  /** Set once the database has turned out not to be for this preview. */
  isRefused = false
  readonly #log: LogScope
  readonly #queues = new Map<string, Deployment>()
  readonly #warned = new Set<string>()

  constructor({ log }: Env, identity: DeploymentIdentity) {
    this.#log = log.scope('server')
    this.identity = identity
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
    // The keys in stored records were made with this `true`, unless their entries have `hasLeases`.
    const text = JSON.stringify([application, id, triggers, true])
    const key = hash('sha256', text, 'base64url').slice(0, KEY_CHARACTERS)
    this.#queues.set(queue, { key, application, number, triggers })
  }

  warnOnce(topic: string, text: string): void {
    if (!this.#warned.has(topic)) this.#log.warn(text)
    this.#warned.add(topic)
  }

  warnOfReplacement(): void {
    this.warnOnce(
      'replaced',
      `${this.name} takes no work and changes no queue or schedule, because the scheduler calls another deployment. After a rollback, the scheduler's next call makes it the current one again`,
    )
  }

  /**
   * Without an id, a later deploy with the same triggers would look like the replaced one. And a
   * function that no scheduler calls has no successor in that of another application.
   */
  isReplacedIn(record: DeploymentRecord, entry: Deployment): boolean {
    if (!this.#isReplaceable || isLive(record, entry)) return false
    return record.live.some(({ application }) => application === entry.application)
  }

  /** For a queue that this deployment does not define, the first one that it defines decides. */
  async isReplacedAt(queue: string, keys: Promised<KeyValueStore>): Promise<boolean> {
    const [name = ''] = this.#queues.has(queue) ? [queue] : this.#queues.keys()
    const entry = this.#queues.get(name)
    if (entry === undefined || !this.#isReplaceable) return false
    const record = readRecord(await keys.get(DEPLOYMENT_RECORDS, shortDigest(name), 0))
    return this.isReplacedIn(record, entry)
  }

  /**
   * Returns the triggers for an event that this deployment sends. Its own ones count even if it is
   * replaced, because it may have gone live before the scheduler's next call. Its events also have
   * the form that they expect.
   */
  amend(stored: readonly QueueTriggers[]): readonly QueueTriggers[] {
    if (this.isRefused) return stored
    return stored.map((one) => {
      const own = this.#queues.get(one.name)?.triggers ?? one.triggers
      return own === one.triggers ? one : { ...one, triggers: mergedTriggers([one.triggers, own]) }
    })
  }

  get #isReplaceable(): boolean {
    return this.identity.id !== undefined && !this.identity.preview
  }
}
