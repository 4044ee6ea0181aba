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
  readonly #windowMs: number
  /** When each ends, in the order in which they were accepted, which is that of their ends. */
  readonly #endsMs = new Map<string, number>()

  constructor(clock: Pick<Clock, 'monotonic'>, windowMs: number) {
    this.#clock = clock
    this.#windowMs = windowMs
  }

  isDuplicate(fingerprint: string): boolean {
    this.#prune()
    return this.#endsMs.has(fingerprint)
  }

  /** @returns for how long it is remembered, ms */
  accepted(fingerprint: string, forMs = this.#windowMs): number {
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
  const { traceparent: _parent, tracestate: _state, ...content } = headers
  return createHash('blake2s256')
    .update(canonicalJson([topic, payload, content]))
    .digest('base64')
}
