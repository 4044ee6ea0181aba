/** Joins the activities of several nodes into one wait-for graph. */
import {
  type Activity,
  oldestFirst,
  type Wait,
  type WaitFacts,
} from '../../../core/telemetry/index.ts'

export interface PlacedActivity extends Activity {
  /** The name of the node that has reported it. */
  readonly node: string
}

/** An activity that holds several connections of a pool is a holder once for each. */
export interface Holder {
  readonly activity: PlacedActivity
  readonly ms: number
}

export class WaitGraph {
  /** When the nodes were asked, in Unix seconds. */
  readonly at: number
  /** Whether a node or one of its sources has not answered. */
  isPartial = false
  readonly #activities: PlacedActivity[] = []
  readonly #holders = new Map<string, Holder[]>()
  readonly #relays = new Map<string, Set<string>>()
  /** The activities that are seen from outside, by their id. */
  readonly #outside = new Map<string, PlacedActivity>()

  constructor(at: number) {
    this.at = at
  }

  add(node: string, { activities, is_partial, relays }: WaitFacts): void {
    this.isPartial ||= is_partial
    for (const given of activities) {
      const activity = { ...given, node }
      this.#activities.push(activity)
      if (activity.id !== undefined) this.#outside.set(activity.id, activity)
      for (const { id, ms } of activity.holds) {
        const holders = this.#holders.get(id) ?? []
        holders.push({ activity, ms })
        this.#holders.set(id, holders)
      }
    }
    for (const { id, to } of relays)
      this.#relays.set(id, (this.#relays.get(id) ?? new Set<string>()).add(to))
  }

  /** Leaves out the activities whose place others have taken. */
  activities(): PlacedActivity[] {
    return this.#activities.filter(({ id }) => id === undefined || !this.#holders.has(id))
  }

  holdersOf(ids: Iterable<string>): Holder[] {
    return [...this.#relayed(ids)].flatMap((id) => {
      const activity = this.#outside.get(id)
      return this.#holders.get(id) ?? (activity ? [{ activity, ms: activity.ms }] : [])
    })
  }

  /**
   * Returns the oldest wait first. An inherited wait precedes all others, because it says more: the
   * code waits for the database, but the database knows for which lock.
   */
  waitsOf({ holds, waits }: Activity): Wait[] {
    const inherited = holds.flatMap(({ id }) => this.#outside.get(id)?.waits ?? [])
    return [...inherited.sort(oldestFirst), ...waits.toSorted(oldestFirst)]
  }

  /** Returns the awaited ids of which nothing is known, those of the oldest waits first. */
  unknownIds(alsoWanted: readonly string[]): string[] {
    const waits = this.#activities.flatMap((one) => one.waits).sort(oldestFirst)
    return [...this.#relayed([...alsoWanted, ...waits.flatMap(({ on }) => on ?? [])])].filter(
      (id) => !this.#holders.has(id) && !this.#outside.has(id) && !this.#relays.has(id),
    )
  }

  /** Returns the ids, each followed by those that it is relayed to. */
  #relayed(ids: Iterable<string>): Set<string> {
    const all = new Set<string>()
    const pending = [...ids].reverse()
    for (let id = pending.pop(); id !== undefined; id = pending.pop()) {
      if (!all.has(id)) pending.push(...(this.#relays.get(id) ?? []))
      all.add(id)
    }
    return all
  }
}
