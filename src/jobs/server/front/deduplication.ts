/**
 * Detects duplicates by their topic, payload and headers, regardless of the sender and of JSON
 * formatting. A message is remembered only if it is accepted, so a refused message may be sent
 * again.
 */

import { createHash } from 'node:crypto'
import type { Clock } from '../../../core/base/index.ts'
import { canonicalJson, type RawJson } from '../../../core/wire/index.ts'
import { ANCESTOR_EVENT_HEADER, JOB_WAITER_HEADER, STARTER_HEADER } from '../../wire/index.ts'

/**
 * The maximum number of remembered fingerprints. Beyond it, the oldest are dropped before their
 * window ends.
 */
const FINGERPRINTS_MAX = 100_000

export class Deduplication {
  readonly #clock: Pick<Clock, 'monotonic'>
  /** When the window of each fingerprint ends, in the order in which they were accepted. */
  readonly #known = new Map<string, { readonly endMs: number; readonly id: string }>()

  constructor(clock: Pick<Clock, 'monotonic'>) {
    this.#clock = clock
  }

  isDuplicate(fingerprint: string): boolean {
    this.#prune()
    // After the window was shortened, an expired fingerprint can follow an unexpired one and escape
    // pruning.
    return (
      (this.#known.get(fingerprint)?.endMs ?? Number.NEGATIVE_INFINITY) > this.#clock.monotonic()
    )
  }

  /** @returns How long the fingerprint is remembered, in milliseconds. */
  accepted(fingerprint: string, forMs: number, id = ''): number {
    this.#known.delete(fingerprint)
    this.#known.set(fingerprint, { endMs: this.#clock.monotonic() + forMs, id })
    return forMs
  }

  /** Forgets the fingerprint of a message that was refused after all, or was erased. */
  refused(fingerprint: string): void {
    this.#known.delete(fingerprint)
  }

  fingerprintsOf(ids: ReadonlySet<string>): string[] {
    return [...this.#known].flatMap(([fingerprint, { id }]) => (ids.has(id) ? fingerprint : []))
  }

  #prune(): void {
    const nowMs = this.#clock.monotonic()
    for (const [fingerprint, { endMs }] of this.#known) {
      if (endMs > nowMs && this.#known.size <= FINGERPRINTS_MAX) return
      this.#known.delete(fingerprint)
    }
  }
}

export function fingerprintOf(
  topic: string,
  payload: RawJson,
  headers: Readonly<Record<string, string>>,
): string {
  // Trace headers are left out. They differ on every send of a traced application, but do not make
  // it a different message. Neither does the job that will wait for it.
  const {
    traceparent: _parent,
    tracestate: _state,
    baggage: _baggage,
    [JOB_WAITER_HEADER]: _waiter,
    [STARTER_HEADER]: _starter,
    [ANCESTOR_EVENT_HEADER]: _event,
    ...content
  } = headers
  return createHash('blake2s256')
    .update(canonicalJson([topic, payload, content]))
    .digest('base64')
}
