/**
 * Lets the renewals of all trigger leases at a node share one statement. A renewal that changes
 * nothing is only noted, and one renewal in each period stores all that were noted. A lease lasts
 * for six periods, so that delay cannot end it.
 */
import type { Clock } from '../../../core/base/index.ts'
import type { KeyValue } from '../../../core/storage/index.ts'
import { TRIGGER_RENEWAL_MS } from '../../wire/index.ts'
import type { QueueRegistry } from '../registry/queue-registry.ts'
import {
  LEASE_MS,
  prefixOf,
  type TriggerLease,
  type TriggerLeases,
  unionOf,
} from './trigger-leases.ts'

export interface LeaseExtensionsDeps {
  readonly clock: Clock
  readonly queues: QueueRegistry
  readonly leases: TriggerLeases
  table(): { extend(expiriesMs: ReadonlyMap<string, number>, nowMs: number): Promise<KeyValue[]> }
}

/** A lease that this node has stored. The times are those of renewals, in Unix milliseconds. */
interface Held {
  readonly queue: string
  readonly triggers: string
  storedMs: number
  renewedMs: number
}

/** Timers are not exact, so this is a little less than the time between a worker's renewals. */
const PERIOD_MS = 0.95 * TRIGGER_RENEWAL_MS
/** The stored lease must outlast the next extension, which can be two periods away. */
const HELD_MS = LEASE_MS / 2

export class LeaseExtensions {
  readonly #deps: LeaseExtensionsDeps
  /** The leases by their stored keys. Any other lease is renewed with statements of its own. */
  readonly #held = new Map<string, Held>()
  #extendedMs = Number.NEGATIVE_INFINITY

  constructor(deps: LeaseExtensionsDeps) {
    this.#deps = deps
  }

  async renew(queue: string, lease: TriggerLease): Promise<void> {
    const { clock, leases } = this.#deps
    const nowMs = this.#nowMs
    const held = this.#find(queue, lease)
    if (held === undefined) {
      await leases.renew(queue, lease)
      for (const [key, one] of this.#held) if (!this.#isRecent(one)) this.#held.delete(key)
      const times = { storedMs: nowMs, renewedMs: nowMs }
      this.#held.set(keyOf(queue, lease), { queue, triggers: lease.triggers, ...times })
      return
    }
    held.renewedMs = nowMs
    if (clock.monotonic() - this.#extendedMs < PERIOD_MS) return
    this.#extendedMs = clock.monotonic()
    await this.#extend().catch((error: unknown) => {
      // Each worker then learns of the outage from its next renewal.
      this.#held.clear()
      throw error
    })
  }

  async bridgeOutage(queue: string, lease: TriggerLease, triggers: string): Promise<void> {
    if (this.#find(queue, lease) === undefined)
      await this.#deps.leases.bridgeOutage(queue, lease, triggers)
  }

  end(queue: string, lease: TriggerLease): Promise<void> {
    this.#held.delete(keyOf(queue, lease))
    return this.#deps.leases.end(queue, lease)
  }

  #find(queue: string, lease: TriggerLease): Held | undefined {
    const held = this.#held.get(keyOf(queue, lease))
    return held?.triggers === lease.triggers && this.#isRecent(held) ? held : undefined
  }

  #isRecent({ storedMs }: Held): boolean {
    return Math.abs(this.#nowMs - storedMs) < HELD_MS
  }

  get #nowMs(): number {
    return Math.floor(this.#deps.clock.wall() * 1000)
  }

  async #extend(): Promise<void> {
    const { leases, queues, table } = this.#deps
    const noted = [...this.#held]
      .filter(([, { renewedMs, storedMs }]) => renewedMs !== storedMs)
      .map(([key, held]) => ({ key, held, renewedMs: held.renewedMs }))
    const expiriesMs = new Map(noted.map(({ key, renewedMs }) => [key, renewedMs + LEASE_MS]))
    const found = await table().extend(expiriesMs, this.#nowMs)
    const byQueue = Map.groupBy(found, ({ key }) => key.slice(0, key.indexOf(' ') + 1))
    const outdated = new Set<string>()
    for (const { held, key, renewedMs } of noted) {
      const ofQueue = byQueue.get(prefixOf(held.queue)) ?? []
      // If a lease was lost, the others may be lost too. Its next renewal bridges that outage.
      if (!ofQueue.some((one) => one.key === key)) {
        this.#held.delete(key)
        continue
      }
      held.storedMs = renewedMs
      const leased = unionOf(ofQueue.map(({ value }) => JSON.parse(value)))
      if (leased !== queues.get(held.queue)?.config.triggers) outdated.add(held.queue)
    }
    for (const queue of outdated) await leases.apply(queue)
  }
}

function keyOf(queue: string, { worker }: TriggerLease): string {
  return prefixOf(queue) + worker
}
