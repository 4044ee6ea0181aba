/**
 * Lets the renewals of all trigger leases at a node share one statement. While a workflow has just
 * the triggers of a worker, that worker's renewal is only noted, and one renewal in each period
 * extends all that were noted. Any other renewal may have to add or remove triggers, and is stored
 * at once.
 */
import type { Clock } from '../../../core/base/index.ts'
import { TRIGGER_RENEWAL_MS } from '../../wire/index.ts'
import type { QueueRegistry } from '../registry/queue-registry.ts'
import { LEASE_MS, type TriggerLease, type TriggerLeases, unionOf } from './trigger-leases.ts'

export interface LeaseExtensionsDeps {
  readonly clock: Clock
  readonly queues: QueueRegistry
  readonly leases: TriggerLeases
  table(): { extend(keys: readonly string[], nowMs: number, expiresMs: number): Promise<string[]> }
}

interface StoredLease {
  readonly triggers: string
  /** When this node last stored or extended the lease, in Unix milliseconds. */
  storedMs: number
  isRenewed: boolean
}

/** Timers are not exact, so this is a little less than the time between a worker's renewals. */
const PERIOD_MS = 0.95 * TRIGGER_RENEWAL_MS
/** The stored lease must outlast the next extension, which can be two periods away. */
const RECENT_MS = LEASE_MS / 2

export class LeaseExtensions {
  readonly #deps: LeaseExtensionsDeps
  /** The leases by their stored keys. Any other lease is renewed with statements of its own. */
  readonly #stored = new Map<string, StoredLease>()
  #extendedMs = Number.NEGATIVE_INFINITY

  constructor(deps: LeaseExtensionsDeps) {
    this.#deps = deps
  }

  async renew(queue: string, lease: TriggerLease): Promise<void> {
    const { leases } = this.#deps
    const key = leases.keyOf(queue, lease)
    const stored = this.#unchanged(queue, lease)
    if (stored !== undefined) {
      stored.isRenewed = true
      await this.#extendIfDue()
      if (this.#stored.has(key)) return
    }
    const storedMs = this.#nowMs
    await leases.renew(queue, lease)
    for (const [other, one] of this.#stored) if (!this.#isRecent(one)) this.#stored.delete(other)
    this.#stored.set(key, { triggers: lease.triggers, storedMs, isRenewed: false })
  }

  async bridgeOutage(queue: string, lease: TriggerLease, triggers: string): Promise<void> {
    if (this.#unchanged(queue, lease) === undefined)
      await this.#deps.leases.bridgeOutage(queue, lease, triggers)
  }

  end(queue: string, lease: TriggerLease): Promise<void> {
    const { leases } = this.#deps
    this.#stored.delete(leases.keyOf(queue, lease))
    return leases.end(queue, lease)
  }

  /** Returns the stored lease if its renewal would change nothing but its expiry. */
  #unchanged(queue: string, lease: TriggerLease): StoredLease | undefined {
    const { leases, queues } = this.#deps
    const stored = this.#stored.get(leases.keyOf(queue, lease))
    if (stored?.triggers !== lease.triggers || !this.#isRecent(stored)) return undefined
    return queues.get(queue)?.config.triggers === unionOf([lease]) ? stored : undefined
  }

  #isRecent({ storedMs }: StoredLease): boolean {
    return Math.abs(this.#nowMs - storedMs) < RECENT_MS
  }

  get #nowMs(): number {
    return Math.floor(this.#deps.clock.wall() * 1000)
  }

  async #extendIfDue(): Promise<void> {
    const { clock, table } = this.#deps
    if (clock.monotonic() - this.#extendedMs < PERIOD_MS) return
    this.#extendedMs = clock.monotonic()
    const nowMs = this.#nowMs
    const renewed = [...this.#stored].filter(([, { isRenewed }]) => isRenewed)
    for (const [, stored] of renewed) stored.isRenewed = false
    const keys = renewed.map(([key]) => key)
    try {
      const extended = new Set(await table().extend(keys, nowMs, nowMs + LEASE_MS))
      for (const [key, stored] of renewed) {
        if (extended.has(key)) stored.storedMs = nowMs
        else this.#stored.delete(key)
      }
    } catch (error) {
      // Each worker then learns of the outage from its next renewal.
      this.#stored.clear()
      throw error
    }
  }
}
