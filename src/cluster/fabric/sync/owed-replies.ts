/**
 * Follows the replies to the rounds of a barrier after their short timeout, for callers that must
 * not mistake a slow peer for one that has nothing to announce.
 *
 * A reply does not name its request. But a peer replies in order, so each reply belongs to the
 * oldest round that lacks one. A late reply to an earlier round thus proves nothing for a later
 * one.
 */
import type { Cancel, Env } from '../../../core/base/index.ts'
import { BARRIER_PATIENCE_MS, BARRIER_TIMEOUT_MS } from './constants.ts'

/** The peers that owe one round a reply, each with the version after which that will start. */
export type Debtors = Map<string, number>

interface Caller {
  readonly debtors: Debtors
  isAwaited(peer: string): boolean
  resolve(): void
}

export class OwedReplies {
  readonly #env: Pick<Env, 'clock' | 'timers'>
  /** The rounds that lack a reply, oldest first, each with the time at which it is given up. */
  readonly #rounds = new Map<Debtors, number>()
  readonly #callers = new Set<Caller>()
  #cancelReviews: Cancel | undefined

  constructor(env: Pick<Env, 'clock' | 'timers'>) {
    this.#env = env
  }

  /** Takes over the map of a round whose requests have just been sent. */
  add(debtors: Debtors): void {
    this.#rounds.set(debtors, this.#env.clock.monotonic() + BARRIER_PATIENCE_MS)
    this.#review()
  }

  /** Resolves when no awaited peer owes the round a reply, or when the round is given up. */
  wait(debtors: Debtors, isAwaited: Caller['isAwaited']): Promise<void> | undefined {
    if (!debtors.keys().some(isAwaited)) return undefined
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#callers.add({ debtors, isAwaited, resolve })
    // Nothing announces that a peer is no longer awaited.
    this.#cancelReviews ??= this.#env.timers.every(BARRIER_TIMEOUT_MS, () => this.#review())
    return promise
  }

  /** @param since The version after which the peer's record has started. */
  answered(peer: string, since: number): void {
    const oldest = this.#rounds.keys().find((debtors) => since <= (debtors.get(peer) ?? -1))
    if (oldest?.delete(peer)) this.#review()
  }

  lost(peer: string): void {
    for (const debtors of this.#rounds.keys()) debtors.delete(peer)
    this.#review()
  }

  close(): void {
    for (const debtors of this.#rounds.keys()) debtors.clear()
    this.#review()
  }

  #review(): void {
    const nowMs = this.#env.clock.monotonic()
    for (const [debtors, untilMs] of this.#rounds) {
      if (nowMs >= untilMs) debtors.clear()
      if (debtors.size === 0) this.#rounds.delete(debtors)
    }
    for (const caller of this.#callers) {
      if (caller.debtors.keys().some(caller.isAwaited)) continue
      this.#callers.delete(caller)
      caller.resolve()
    }
    if (this.#callers.size > 0) return
    this.#cancelReviews?.()
    this.#cancelReviews = undefined
  }
}
