/**
 * Protects against unstable routes in two ways. Hold-down keeps a route that was just lost from
 * being accepted again immediately. Flap dampening keeps a route that is lost often from being
 * accepted for a while. It follows RFC 2439, with a plain count instead of a decaying penalty.
 *
 * Both are tracked for each pair of destination and advertiser. The number of pairs is limited. At
 * the limit, the advertiser with the most pairs loses its oldest one, so that no cluster can
 * displace the entries of others.
 */
import { STABILITY_PAIRS_MAX } from './constants.ts'

/** The settings for hold-down and flap dampening. Both are disabled by default. */
export interface RouteStability {
  readonly holdDownSeconds: number
  /**
   * The number of losses after which a route counts as unstable. A value of 0 disables dampening.
   */
  readonly flapThreshold: number
  /**
   * How long an unstable route is refused. Losses that are further apart than this do not add up. A
   * value of 0 disables dampening.
   */
  readonly suppressionWindowSeconds: number
}

export const DEFAULT_ROUTE_STABILITY: RouteStability = {
  holdDownSeconds: 0,
  flapThreshold: 0,
  suppressionWindowSeconds: 0,
}

/** A neighbour whose announcements of a destination are refused for now. */
export interface DampenedRoute {
  readonly advertiser: string
  readonly reason: 'hold_down' | 'suppressed'
  /** How long it takes until neither protection applies, unless the route is lost again. */
  readonly remaining_seconds: number
}

interface Pair {
  heldUntilMs: number
  suppressedUntilMs: number
  flaps: number
  lastFlapMs: number
}

export class FlapDampening {
  readonly #pairsMax: number
  #stability: RouteStability
  /**
   * The pairs, keyed by advertiser and then destination. For each advertiser, the least recently
   * changed pair comes first.
   */
  readonly #byAdvertiser = new Map<string, Map<string, Pair>>()
  #size = 0
  /** The number of pairs dropped early because the table was full. */
  #evicted = 0

  constructor(stability: RouteStability, pairsMax = STABILITY_PAIRS_MAX) {
    this.#pairsMax = pairsMax
    this.#stability = stability
  }

  /** Returns the protection that currently blocks an announcement, or undefined if none does. */
  blockedBy(
    destination: string,
    advertiser: string,
    nowMs: number,
  ): 'hold_down' | 'suppressed' | undefined {
    const pair = this.#byAdvertiser.get(advertiser)?.get(destination)
    if (pair === undefined) return undefined
    this.#endSuppression(pair, nowMs)
    if (nowMs < pair.heldUntilMs) return 'hold_down'
    return nowMs < pair.suppressedUntilMs ? 'suppressed' : undefined
  }

  /** The advertisers whose routes to a destination are not accepted now. */
  dampened(destination: string, nowMs: number): DampenedRoute[] {
    return [...this.#byAdvertiser].flatMap(([advertiser, pairs]): DampenedRoute[] => {
      const { heldUntilMs = 0, suppressedUntilMs = 0 } = pairs.get(destination) ?? {}
      const untilMs = Math.max(heldUntilMs, suppressedUntilMs)
      if (untilMs === 0 || nowMs >= untilMs) return []
      const reason = nowMs < suppressedUntilMs ? 'suppressed' : 'hold_down'
      return [{ advertiser, reason, remaining_seconds: (untilMs - nowMs) / 1000 }]
    })
  }

  /**
   * Records the loss of a route.
   * @param hold Whether hold-down applies. It is false if the route merely expired.
   * @returns The protection that this loss triggered, if any.
   */
  routeLost(
    destination: string,
    advertiser: string,
    hold: boolean,
    nowMs: number,
  ): 'hold_down' | 'suppressed' | undefined {
    const { holdDownSeconds, flapThreshold, suppressionWindowSeconds } = this.#stability
    const holds = hold && holdDownSeconds > 0
    const dampens = flapThreshold > 0 && suppressionWindowSeconds > 0
    if (!holds && !dampens) return undefined
    const pair = this.#pairOf(destination, advertiser)
    if (holds) pair.heldUntilMs = nowMs + holdDownSeconds * 1000
    if (dampens) {
      this.#endSuppression(pair, nowMs)
      const windowMs = suppressionWindowSeconds * 1000
      pair.flaps = nowMs - pair.lastFlapMs > windowMs ? 1 : pair.flaps + 1
      pair.lastFlapMs = nowMs
      if (pair.flaps >= flapThreshold) {
        pair.suppressedUntilMs = nowMs + windowMs
        return 'suppressed'
      }
    }
    return holds ? 'hold_down' : undefined
  }

  /** Changes the settings. They apply to routes that are lost from now on. */
  configure(stability: RouteStability): void {
    this.#stability = stability
  }

  /** Drops the pairs that no longer have any effect. */
  sweep(nowMs: number): void {
    const windowMs = this.#stability.suppressionWindowSeconds * 1000
    for (const [advertiser, pairs] of this.#byAdvertiser) {
      for (const [destination, pair] of pairs) {
        this.#endSuppression(pair, nowMs)
        const counts = pair.flaps > 0 && nowMs - pair.lastFlapMs <= windowMs
        if (nowMs >= pair.heldUntilMs && pair.suppressedUntilMs === 0 && !counts)
          this.#remove(advertiser, destination)
      }
    }
  }

  snapshot() {
    return { pairs: this.#size, evicted_total: this.#evicted }
  }

  #remove(advertiser: string, destination: string): void {
    const pairs = this.#byAdvertiser.get(advertiser)
    if (pairs?.delete(destination) !== true) return
    this.#size--
    if (pairs.size === 0) this.#byAdvertiser.delete(advertiser)
  }

  #evictOne(): void {
    let largest = ''
    let most: Map<string, Pair> | undefined
    for (const [advertiser, pairs] of this.#byAdvertiser) {
      if (most !== undefined && pairs.size <= most.size) continue
      largest = advertiser
      most = pairs
    }
    if (most === undefined) return
    this.#remove(largest, most.keys().next().value as string)
    this.#evicted++
  }

  #pairOf(destination: string, advertiser: string): Pair {
    let pair = this.#byAdvertiser.get(advertiser)?.get(destination)
    if (pair === undefined) {
      if (this.#size >= this.#pairsMax) this.#evictOne()
      pair = {
        heldUntilMs: 0,
        suppressedUntilMs: 0,
        flaps: 0,
        lastFlapMs: Number.NEGATIVE_INFINITY,
      }
    } else this.#remove(advertiser, destination)
    const pairs = this.#byAdvertiser.get(advertiser)
    if (pairs === undefined) this.#byAdvertiser.set(advertiser, new Map([[destination, pair]]))
    else pairs.set(destination, pair)
    this.#size++
    return pair
  }

  /** Resets the flap count once a pair's suppression has ended. */
  #endSuppression(pair: Pair, nowMs: number): void {
    if (pair.suppressedUntilMs === 0 || nowMs < pair.suppressedUntilMs) return
    pair.suppressedUntilMs = 0
    pair.flaps = 0
  }
}
