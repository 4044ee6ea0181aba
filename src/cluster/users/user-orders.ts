/**
 * Remembers the recent orders to disconnect a user, to refuse their earlier tokens, or to end their
 * subscriptions. They are kept for logins that are still being checked, and for nodes that were
 * unreachable when the order was given.
 */
import type { Clock } from '../../core/base/index.ts'
import type { UserOrder } from '../../core/wire/index.ts'
import type { AdmittedLogin } from './logins.ts'

export interface KeptOrder {
  readonly order: UserOrder
  /** When the order was given, by this node's monotonic clock. */
  readonly givenMs: number
}

/** All orders must fit into one frame to a node that joins. */
export const ORDERS_MAX = 20_000

export class UserOrders {
  readonly #clock: Pick<Clock, 'monotonic'>
  /** The orders by their id, oldest first. */
  readonly #byId = new Map<string, KeptOrder>()
  readonly #byUser = new Map<string, KeptOrder[]>()

  constructor(clock: Pick<Clock, 'monotonic'>) {
    this.#clock = clock
  }

  /** Returns the orders that still apply, with their current age. */
  all(): UserOrder[] {
    this.#forgetExpired()
    const nowMs = this.#clock.monotonic()
    return Array.from(this.#byId.values(), ({ givenMs, order }) => ({
      ...order,
      age_ms: nowMs - givenMs,
    }))
  }

  get isEmpty(): boolean {
    return this.#byId.size === 0
  }

  has(id: string): boolean {
    return this.#byId.has(id)
  }

  /**
   * Keeps an order. At the limit, the oldest order that is not a revocation makes room.
   * @returns False if revocations take all the room, so that the order is not kept.
   */
  add(kept: KeptOrder): boolean {
    if (this.#byId.size >= ORDERS_MAX && !this.#makeRoom()) return false
    const { id, user } = kept.order
    this.#byId.set(id, kept)
    const ofUser = this.#byUser.get(user)
    if (ofUser === undefined) this.#byUser.set(user, [kept])
    else ofUser.push(kept)
    return true
  }

  /** Returns the reason of an order that ends this login, if there is one. */
  reasonAgainst(login: AdmittedLogin): string | undefined {
    const orders = this.#byUser.get(login.user.id)
    return orders?.find((kept) => !this.#isExpired(kept) && endsLogin(kept, login))?.order.reason
  }

  #makeRoom(): boolean {
    for (const kept of this.#byId.values()) {
      if (kept.order.issued_until !== undefined && !this.#isExpired(kept)) continue
      this.#delete(kept)
      return true
    }
    return false
  }

  #forgetExpired(): void {
    for (const kept of this.#byId.values()) if (this.#isExpired(kept)) this.#delete(kept)
  }

  #isExpired({ givenMs, order }: KeptOrder): boolean {
    return this.#clock.monotonic() - givenMs >= order.lifetime_ms
  }

  #delete(kept: KeptOrder): void {
    const { id, user } = kept.order
    const rest = (this.#byUser.get(user) ?? []).filter((other) => other !== kept)
    this.#byId.delete(id)
    if (rest.length === 0) this.#byUser.delete(user)
    else this.#byUser.set(user, rest)
  }
}

/** An order ends the logins that began before it. A revocation also ends those of older tokens. */
export function endsLogin(
  { givenMs, order }: KeptOrder,
  { issuedAt, startedMs }: Pick<AdmittedLogin, 'issuedAt' | 'startedMs'>,
): boolean {
  if (order.pattern !== undefined) return false
  const { issued_until: issuedUntil = -1 } = order
  return startedMs <= givenMs || (issuedAt !== undefined && issuedAt <= issuedUntil)
}
