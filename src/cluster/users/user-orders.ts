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
/** The rest of the room stays free for revocations that end. */
export const ENDLESS_MAX = ORDERS_MAX / 2
/** The lifetime of a revocation without an end. The wire and the storage need a number. */
export const ENDLESS_MS = 100 * 365 * 86_400_000

export class UserOrders {
  readonly #clock: Pick<Clock, 'monotonic'>
  /** The orders by their id, oldest first. */
  readonly #byId = new Map<string, KeptOrder>()
  readonly #byUser = new Map<string, KeptOrder[]>()
  #endlessCount = 0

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

  /** Returns the limit that keeps this node from giving a revocation, if there is one. */
  limitAgainst(order: UserOrder): 'endless' | 'all' | undefined {
    if (this.replacedBy(order).some(isEndless)) return undefined
    if (isEndless(order) && this.#endlessCount >= ENDLESS_MAX) return 'endless'
    return this.#byId.size < ORDERS_MAX || this.#makeRoom() ? undefined : 'all'
  }

  /** Returns the user's earlier revocations that one without an end makes needless. */
  replacedBy(order: UserOrder): UserOrder[] {
    if (!isEndless(order)) return []
    return (this.#byUser.get(order.user) ?? [])
      .map((kept) => kept.order)
      .filter(
        ({ issued_until: until }) => until !== undefined && until < (order.issued_until as number),
      )
  }

  /**
   * Keeps an order. At the limit, the oldest order that is not a revocation makes room. A
   * revocation is kept even without room, because the node that gave it within its own limit has
   * confirmed it.
   * @returns False if the order is not kept.
   */
  add(kept: KeptOrder): boolean {
    for (const { id } of this.replacedBy(kept.order)) this.#delete(this.#byId.get(id) as KeptOrder)
    const hasRoom = this.#byId.size < ORDERS_MAX || this.#makeRoom()
    if (!hasRoom && kept.order.issued_until === undefined) return false
    if (isEndless(kept.order)) this.#endlessCount++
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
    if (isEndless(kept.order)) this.#endlessCount--
    if (rest.length === 0) this.#byUser.delete(user)
    else this.#byUser.set(user, rest)
  }
}

function isEndless({ issued_until: issuedUntil, lifetime_ms: lifetimeMs }: UserOrder): boolean {
  return issuedUntil !== undefined && lifetimeMs >= ENDLESS_MS
}

/**
 * An order ends the logins that began before it. A revocation also ends those of older tokens, and
 * those that do not say how old they are.
 */
export function endsLogin(
  { givenMs, order }: KeptOrder,
  { issuedAt, startedMs }: Pick<AdmittedLogin, 'issuedAt' | 'startedMs'>,
): boolean {
  if (order.pattern !== undefined) return false
  const { issued_until: issuedUntil = -1 } = order
  return startedMs <= givenMs || (issuedAt ?? 0) <= issuedUntil
}
