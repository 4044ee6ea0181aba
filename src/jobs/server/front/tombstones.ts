/**
 * The ids of erased jobs and relays, which a local queue refuses so that no late request brings
 * them back. PostgreSQL does the same in storage/postgres/functions/erasure.ts.
 */
import type { Clock } from '../../../core/base/index.ts'
import type { QueueRefusal } from '../../../core/wire/index.ts'
import { ERASED_REFUSAL, JOB_WAITER_HEADER, type QueueSendOptions } from '../../wire/index.ts'
import { relayIn } from './jobs/descendant-parts.ts'

/** A tombstone is stored among the fingerprints, with this prefix. */
export const TOMBSTONE_PREFIX = 'erased\n'
/** Beyond this number, the oldest tombstones end early. */
const TOMBSTONES_MAX = 200_000

export class Tombstones {
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #endsMs = new Map<string, number>()

  constructor(clock: Pick<Clock, 'monotonic'>) {
    this.#clock = clock
  }

  add(id: string, forMs: number): void {
    const endsMs = Math.max(this.#endsMs.get(id) ?? 0, this.#clock.monotonic() + forMs)
    this.#endsMs.delete(id)
    this.#endsMs.set(id, endsMs)
    for (const oldest of this.#endsMs.keys()) {
      if (this.#has(oldest) && this.#endsMs.size <= TOMBSTONES_MAX) return
      this.#endsMs.delete(oldest)
    }
  }

  /** A merge carries them among the repeat keys, where they mean nothing to an earlier release. */
  asKeys(): string[] {
    const nowMs = this.#clock.monotonic()
    return [...this.#endsMs].flatMap(([id, endsMs]) =>
      endsMs > nowMs ? `${TOMBSTONE_PREFIX}${id} ${Math.ceil(endsMs - nowMs)}` : [],
    )
  }

  refusalOf(id: string | undefined, options: QueueSendOptions): QueueRefusal | undefined {
    if (this.#endsMs.size === 0) return undefined
    const isErased = this.#has(id) || this.#has(relayIn(options.headers?.[JOB_WAITER_HEADER]))
    return isErased ? { code: 'id_taken', text: ERASED_REFUSAL } : undefined
  }

  #has(id = ''): boolean {
    return (this.#endsMs.get(id) ?? Number.NEGATIVE_INFINITY) > this.#clock.monotonic()
  }
}

/** Reverses {@link Tombstones.asKeys}. Returns undefined for a repeat key. */
export function tombstoneIn(key: string): [id: string, forMs: number] | undefined {
  if (!key.startsWith(TOMBSTONE_PREFIX)) return undefined
  const [id = '', forMs] = key.slice(TOMBSTONE_PREFIX.length).split(' ')
  return [id, Number(forMs)]
}
