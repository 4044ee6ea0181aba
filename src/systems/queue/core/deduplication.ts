/**
 * Recognises duplicates by their content: topic, payload and headers, whoever sends them, however
 * their JSON is laid out. A message is remembered once it is accepted: one that was refused may be
 * sent again.
 */
import { createHash } from 'node:crypto'
import type { Clock } from '../../../base/index.ts'
import { canonicalJson, type RawJson } from '../../../wire/index.ts'

/** Remembered at once; of a busier queue the oldest are forgotten before their window ends. */
const FINGERPRINTS_MAX = 100_000

export class Deduplication {
  readonly #clock: Pick<Clock, 'monotonic'>
  /** When the window of each fingerprint ends, in the order in which they were accepted. */
  readonly #endsMs = new Map<string, number>()

  constructor(clock: Pick<Clock, 'monotonic'>) {
    this.#clock = clock
  }

  isDuplicate(fingerprint: string): boolean {
    this.#prune()
    // After the window was shortened, an expired fingerprint can stand behind one that is not.
    return (this.#endsMs.get(fingerprint) ?? Number.NEGATIVE_INFINITY) > this.#clock.monotonic()
  }

  /** @returns for how long it is remembered, ms */
  accepted(fingerprint: string, forMs: number): number {
    this.#endsMs.delete(fingerprint)
    this.#endsMs.set(fingerprint, this.#clock.monotonic() + forMs)
    return forMs
  }

  /** The message was refused after all. */
  refused(fingerprint: string): void {
    this.#endsMs.delete(fingerprint)
  }

  #prune(): void {
    const nowMs = this.#clock.monotonic()
    for (const [fingerprint, endMs] of this.#endsMs) {
      if (endMs > nowMs && this.#endsMs.size <= FINGERPRINTS_MAX) return
      this.#endsMs.delete(fingerprint)
    }
  }
}

export function fingerprintOf(
  topic: string,
  payload: RawJson,
  headers: Readonly<Record<string, string>>,
): string {
  // Each send of a traced application has another trace context, which makes no other message.
  const { traceparent: _parent, tracestate: _state, baggage: _baggage, ...content } = headers
  return createHash('blake2s256')
    .update(canonicalJson([topic, payload, content]))
    .digest('base64')
}
