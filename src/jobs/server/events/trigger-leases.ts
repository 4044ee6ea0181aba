/**
 * Decides which triggers a workflow has while its workers disagree, as in a rolling deploy. Each
 * worker holds a lease on its own. The workflow has the union of all leases, and for each event
 * the trigger of the latest worker. When no lease is left, it keeps what it has. The
 * deployments of workers without a node share one long lease, which ../deployments/ writes.
 */
import type { Env } from '../../../core/base/index.ts'
import type { KeyValueStore, Promised } from '../../../core/storage/index.ts'
import { TRIGGER_LEASES as LEASES } from '../../storage/index.ts'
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

export const LEASE_MS = 6 * TRIGGER_RENEWAL_MS

export class TriggerLeases {
  readonly #deps: TriggerLeasesDeps
  /** The workers of this process. Any other stored lease with `isOwn` is from before a restart. */
  readonly #ownWorkers = new Set<string>()

  constructor(deps: TriggerLeasesDeps) {
    this.#deps = deps
  }

  async renew(queue: string, lease: TriggerLease): Promise<void> {
    if (lease.isOwn) this.#ownWorkers.add(lease.worker)
    await this.#put(this.keyOf(queue, lease), lease)
    await this.apply(queue)
  }

  /**
   * If a running worker has lost its lease in an outage or a merge, the others have lost theirs
   * too. The stored triggers then get a lease of their own, which gives those workers time to
   * return.
   */
  async bridgeOutage(queue: string, lease: TriggerLease, triggers: string): Promise<void> {
    if (await this.#deps.keys().get(LEASES, this.keyOf(queue, lease), this.#nowMs)) return
    // It ranks directly after this worker, so that a new deploy still has the last word.
    const worker = `${lease.worker}+`
    await this.#put(prefixOf(queue) + worker, { worker, triggers, isOwn: false })
  }

  async end(queue: string, { worker }: TriggerLease): Promise<void> {
    if (this.#deps.isIntermittent) return
    this.#ownWorkers.delete(worker)
    await this.#deps.keys().remove(LEASES, prefixOf(queue) + worker)
    // Earlier workers may have crashed, so only a renewal of theirs ends the newer triggers.
    if ((await this.#leasesOf(queue)).some((one) => one.worker > worker)) await this.apply(queue)
  }

  keyOf(queue: string, { triggers, worker }: TriggerLease): string {
    return prefixOf(queue) + (this.#deps.isIntermittent ? shortDigest(triggers) : worker)
  }

  #put(key: string, lease: TriggerLease): Promise<unknown> {
    return this.#deps.keys().put(LEASES, key, JSON.stringify(lease), this.#nowMs + LEASE_MS)
  }

  get #nowMs(): number {
    return Math.floor(this.#deps.env.clock.wall() * 1000)
  }

  /**
   * Another replica may change a lease meanwhile, so each write is followed by another look.
   * @param options With `removes: false`, a stored trigger stays even if no lease has it.
   */
  async apply(queue: string, { removes } = { removes: true }): Promise<void> {
    const { queues } = this.#deps
    for (;;) {
      const stored = (await queues.triggers()).find(({ name }) => name === queue)?.triggers
      const leased = unionOf(await this.#leasesOf(queue))
      const triggers = leased && stored && !removes ? mergedTriggers([stored, leased]) : leased
      if (triggers === undefined || triggers === stored) return
      const isSame = (now: string | null | undefined) => (now ?? stored) === stored
      const changes = await queues.update(queue, (now) =>
        isSame(now.triggers) ? { triggers } : {},
      )
      if (changes === undefined) return
    }
  }

  async #leasesOf(queue: string): Promise<TriggerLease[]> {
    return (await this.#deps.keys().list(LEASES, prefixOf(queue), this.#nowMs))
      .map(({ value }) => JSON.parse(value) as TriggerLease)
      .filter(({ isOwn, worker }) => !isOwn || this.#ownWorkers.has(worker))
  }
}

export function unionOf(leases: readonly TriggerLease[]): string | undefined {
  const ranked = leases.toSorted((a, b) => (a.worker < b.worker ? -1 : 1))
  return leases.length === 0 ? undefined : mergedTriggers(ranked.map(({ triggers }) => triggers))
}

/** Takes the trigger of each event from the last list that has one. */
export function mergedTriggers(lists: readonly string[]): string {
  const all = lists.flatMap((text) => readTriggers(text) ?? [])
  const latest = [...new Map(all.map((one) => [one.event, one])).values()]
  return JSON.stringify(latest.sort((a, b) => (a.event < b.event ? -1 : 1)))
}

function prefixOf(queue: string): string {
  return `${shortDigest(queue)} `
}
