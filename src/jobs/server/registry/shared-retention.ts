/**
 * Nodes and workers all prune the ended jobs in their database, so none may prune by shorter limits
 * than the others were set to. Each of the two kinds stores the limits that its user has written.
 * Of those that have written one, the process that starts last decides for its kind. A worker's
 * later sessions only lengthen the stored time, so two workers do not keep overwriting each other.
 */
import type { PostgresQueueStore } from '../../storage/index.ts'
import { OUTCOME_SETTINGS, type OutcomeSettings } from '../front/jobs/job-store.ts'

type PrunerKind = 'nodes' | 'workers'

/** The limits that a user has written. */
interface WrittenRetention {
  readonly seconds?: number | undefined
  readonly countMax?: number | undefined
}

/** What a process keeps from one session to the next. */
export interface KnownRetention {
  /** The stored limits of each kind, as they were last read. */
  readonly stored: Map<string, WrittenRetention>
  /** Whether any of its sessions has stored the own limits, or has found them stored. */
  wasPublished: boolean
}

export class SharedRetention {
  readonly #kind: PrunerKind
  readonly #own: WrittenRetention
  readonly #known: KnownRetention
  #isPublished = false

  constructor(
    kind: PrunerKind,
    { countMax, seconds }: WrittenRetention,
    known: KnownRetention = { stored: new Map(), wasPublished: false },
  ) {
    this.#known = known
    this.#kind = kind
    // Settings do not tell a written time from the default, so an equal one counts as unwritten.
    this.#own = { seconds: seconds === OUTCOME_SETTINGS.seconds ? undefined : seconds, countMax }
  }

  /** The limits by which this process prunes, as far as it knows the stored ones. */
  get settings(): OutcomeSettings {
    const [nodes, workers] = [this.#known.stored.get('nodes'), this.#known.stored.get('workers')]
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

  /**
   * The range of stored times that this process leaves as they are. It is null if it leaves any.
   * The count plays no part, because no process prunes by the stored count of the workers.
   */
  get acceptedSeconds(): { readonly min: number; readonly max: number | null } | null {
    const { seconds } = this.#own
    if (seconds === undefined) return null
    return { min: seconds, max: this.#known.wasPublished ? null : seconds }
  }

  /**
   * Notes what the database has, and stores the own limits once. Rejects with `StorageError` if
   * that fails.
   * @param text The stored limits of each kind, as JSON.
   */
  async update(text: string | null, store: PostgresQueueStore['jobs']): Promise<void> {
    const stored = JSON.parse(text ?? '{}') as Record<string, WrittenRetention>
    for (const [kind, limits] of Object.entries(stored)) this.#known.stored.set(kind, limits)
    if (this.#isPublished) return
    const own = this.#toStore(stored[this.#kind] ?? {})
    if (own !== undefined) {
      await store.storeRetention(this.#kind, JSON.stringify(own))
      this.#known.stored.set(this.#kind, own)
    }
    this.#isPublished = true
    this.#known.wasPublished = true
  }

  /** Any script can start a node or a worker, so one without a time leaves the stored one. */
  #toStore(stored: WrittenRetention): WrittenRetention | undefined {
    const { countMax, seconds = stored.seconds } = this.#own
    if ((this.#own.seconds ?? countMax) === undefined) return undefined
    const isDue = this.#known.wasPublished
      ? seconds !== undefined && seconds > (stored.seconds ?? -1)
      : seconds !== stored.seconds || countMax !== stored.countMax
    return isDue ? { seconds, countMax } : undefined
  }
}
