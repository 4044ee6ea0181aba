/**
 * Decides which triggers a workflow has while its workers disagree, as in a rolling deploy. Each
 * worker holds a lease on its own. The workflow has the union of all leases, and for each event
 * the trigger of the latest worker. When no lease is left, it keeps what it has.
 */
import type { Env } from '../../../core/base/index.ts'
import type { KeyValueStore, Promised } from '../../../core/storage/index.ts'
import { readTriggers, TRIGGER_RENEWAL_MS } from '../../wire/index.ts'
import type { QueueRegistry } from '../registry/queue-registry.ts'
import { shortDigest } from './event-jobs.ts'

export interface TriggerLeasesDeps {
  readonly env: Env
  readonly queues: QueueRegistry
  keys(): Promised<KeyValueStore>
  /**
   * Set for a worker of `mpreg/postgres`. It stops after each call of `work`, although its code is
   * still deployed, so its leases end only by expiry.
   */
  readonly isIntermittent?: boolean
}

export interface TriggerLease {
  readonly worker: string
  readonly triggers: string
  /** Set if the worker runs in the only process that has this storage, and so ends with it. */
  readonly isOwn: boolean
}

const LEASES = 'queue.triggers'
const LEASE_MS = 6 * TRIGGER_RENEWAL_MS

export class TriggerLeases {
  readonly #deps: TriggerLeasesDeps
  /** The workers of this process. Any other stored lease with `isOwn` is from before a restart. */
  readonly #ownWorkers = new Set<string>()

  constructor(deps: TriggerLeasesDeps) {
    this.#deps = deps
  }

  async renew(queue: string, lease: TriggerLease): Promise<void> {
    const { isIntermittent, keys } = this.#deps
    const key = prefixOf(queue) + (isIntermittent ? shortDigest(lease.triggers) : lease.worker)
    if (lease.isOwn) this.#ownWorkers.add(lease.worker)
    await keys().put(LEASES, key, JSON.stringify(lease), this.#nowMs + LEASE_MS)
    await this.#apply(queue)
  }

  async end(queue: string, { worker }: TriggerLease): Promise<void> {
    if (this.#deps.isIntermittent) return
    this.#ownWorkers.delete(worker)
    await this.#deps.keys().remove(LEASES, prefixOf(queue) + worker)
    await this.#apply(queue)
  }

  get #nowMs(): number {
    return Math.floor(this.#deps.env.clock.wall() * 1000)
  }

  /** Another replica may change a lease meanwhile, so each write is followed by another look. */
  async #apply(queue: string): Promise<void> {
    const { queues } = this.#deps
    for (;;) {
      const stored = (await queues.triggers()).find(({ name }) => name === queue)?.triggers
      const triggers = await this.#union(queue)
      if (triggers === undefined || triggers === stored) return
      const isSame = (now: string | null | undefined) => (now ?? stored) === stored
      const changes = await queues.update(queue, (now) =>
        isSame(now.triggers) ? { triggers } : {},
      )
      if (changes === undefined) return
    }
  }

  async #union(queue: string): Promise<string | undefined> {
    const leases = (await this.#deps.keys().list(LEASES, prefixOf(queue), this.#nowMs))
      .map(({ value }) => JSON.parse(value) as TriggerLease)
      .filter(({ isOwn, worker }) => !isOwn || this.#ownWorkers.has(worker))
      .sort((a, b) => (a.worker < b.worker ? -1 : 1))
    if (leases.length === 0) return undefined
    const all = leases.flatMap(({ triggers }) => readTriggers(triggers) ?? [])
    const latest = [...new Map(all.map((one) => [one.event, one])).values()]
    return JSON.stringify(latest.sort((a, b) => (a.event < b.event ? -1 : 1)))
  }
}

function prefixOf(queue: string): string {
  return `${shortDigest(queue)} `
}
