/**
 * Nodes and workers all prune the ended jobs in their database, so none may prune by shorter limits
 * than the others were set to. Each of the two kinds stores the limits that its user has written.
 * Of those that have written one, the process that starts last decides for its kind.
 */
import type { PostgresQueueStore } from '../../storage/index.ts'
import { OUTCOME_SETTINGS, type OutcomeSettings } from '../front/jobs/job-store.ts'

type PrunerKind = 'nodes' | 'workers'

/** The limits that a user has written. */
interface WrittenRetention {
  readonly seconds?: number | undefined
  readonly countMax?: number | undefined
}

/** The stored limits of each kind, as they were last read. */
export type KnownRetention = Map<string, WrittenRetention>

export class SharedRetention {
  readonly #kind: PrunerKind
  readonly #own: WrittenRetention
  readonly #stored: KnownRetention
  #isPublished = false

  constructor(
    kind: PrunerKind,
    { countMax, seconds }: WrittenRetention,
    known: KnownRetention = new Map(),
  ) {
    this.#stored = known
    this.#kind = kind
    // Settings do not tell a written time from the default, so an equal one counts as unwritten.
    this.#own = { seconds: seconds === OUTCOME_SETTINGS.seconds ? undefined : seconds, countMax }
  }

  /** The limits by which this process prunes, as far as it knows the stored ones. */
  get settings(): OutcomeSettings {
    const [nodes, workers] = [this.#stored.get('nodes'), this.#stored.get('workers')]
    const { countMax, seconds } = this.#own
    const isWorker = this.#kind === 'workers'
    const longest = (...times: (number | undefined)[]) => Math.max(...times.map((one) => one ?? 0))
    // A stored limit never shortens a default, because its process may have been removed.
    return {
      ...OUTCOME_SETTINGS,
      seconds:
        seconds === undefined
          ? longest(OUTCOME_SETTINGS.seconds, nodes?.seconds, workers?.seconds)
          : longest(seconds, isWorker ? nodes?.seconds : undefined),
      countMax: countMax && Math.max(countMax, (isWorker && nodes?.countMax) || 0),
    }
  }

  /** Any script can start a node or a worker, so one without a time leaves the stored one. */
  get textToStore(): string | null {
    const { countMax, seconds } = this.#own
    if ((seconds ?? countMax) === undefined) return null
    return JSON.stringify({ seconds: seconds ?? this.#stored.get(this.#kind)?.seconds, countMax })
  }

  /**
   * Notes what the database has, and stores the own limits once. Rejects with `StorageError` if
   * that fails.
   * @param text The stored limits of each kind, as JSON.
   */
  async update(text: string | null, store: PostgresQueueStore['jobs']): Promise<void> {
    const stored = JSON.parse(text ?? '{}') as Record<string, WrittenRetention>
    for (const [kind, limits] of Object.entries(stored)) this.#stored.set(kind, limits)
    if (this.#isPublished) return
    const own = this.textToStore
    if (own !== null && own !== JSON.stringify(stored[this.#kind] ?? {})) {
      await store.storeRetention(this.#kind, own)
      this.#stored.set(this.#kind, JSON.parse(own) as WrittenRetention)
    }
    this.#isPublished = true
  }
}
