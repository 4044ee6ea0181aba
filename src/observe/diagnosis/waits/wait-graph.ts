/** Joins the activities of several nodes into one wait-for graph. */
import {
  type Activity,
  type OpenWait,
  oldestFirst,
  type WaitFacts,
} from '../../../core/telemetry/index.ts'

export interface PlacedActivity extends Activity {
  /** The name of the node that has reported it. */
  readonly node: string
}

/** An activity that holds several connections of a pool is a holder once for each. */
export interface Holding {
  readonly activity: PlacedActivity
  readonly ms: number
}

const HOLDERS_WANTED = 5

export class WaitGraph {
  /** When the nodes were asked, in Unix seconds. */
  readonly at: number
  /** Whether a node or one of its sources has not answered. */
  isPartial = false
  readonly #activities: PlacedActivity[] = []
  readonly #holders = new Map<string, Holding[]>()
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

  holdersOf(id: string): Holding[] {
    const ids = new Set([id])
    for (const one of ids) for (const to of this.#relays.get(one) ?? []) ids.add(to)
    return [...ids].flatMap((one) => this.#directHoldersOf(one))
  }

  /**
   * Returns the oldest wait first. An inherited wait precedes all others, because it says more: the
   * code waits for the database, but the database knows for which lock.
   */
  waitsOf({ holds, waits }: Activity): OpenWait[] {
    const inherited = holds.flatMap(({ id }) => this.#outside.get(id)?.waits ?? [])
    return [...inherited.sort(oldestFirst), ...waits.toSorted(oldestFirst)]
  }

  /**
   * Returns the ids without a known holder to which these lead, the nearest first.
   * @param holdersMax Only this many holders of one thing are looked up.
   */
  unknownBehind(ids: readonly string[], holdersMax = HOLDERS_WANTED): string[] {
    const reached = new Set(ids)
    const unknown: string[] = []
    for (const id of reached) {
      const holders = this.#directHoldersOf(id)
      if (holders.length === 0 && !this.#relays.has(id)) unknown.push(id)
      const relayed = [...(this.#relays.get(id) ?? [])].filter(
        (to, at) => at < holdersMax || this.#directHoldersOf(to).length > 0,
      )
      for (const to of relayed) reached.add(to)
      for (const { activity } of holders)
        for (const { on } of this.waitsOf(activity)) if (on !== undefined) reached.add(on)
    }
    return unknown
  }

  #directHoldersOf(id: string): Holding[] {
    const activity = this.#outside.get(id)
    return this.#holders.get(id) ?? (activity ? [{ activity, ms: activity.ms }] : [])
  }
}
