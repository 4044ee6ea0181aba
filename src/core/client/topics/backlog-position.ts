/** How far a subscriber has come. It outlasts the subscriptions on single connections. */
import type { BacklogNotice, Gap } from '../../wire/browser.ts'
import { SeenIds } from './seen-ids.ts'

/**
 * The key of an internal option. A cluster client or a React hook uses it to pass its own position
 * to each of its successive subscriptions.
 */
export const POSITION = Symbol()

const SEEN_MIN = 1_000
const SEEN_MAX = 100_000

export class BacklogPosition {
  readonly seen = new SeenIds(SEEN_MIN, SEEN_MAX)
  /** The last cursor from a node. */
  cursor = ''

  /** Takes a node's notice, and returns its gap if that concerns this subscriber. */
  noticed({ checkpoint, cursor, gap, unless_seen: ids }: BacklogNotice): Gap | undefined {
    if (checkpoint || !this.cursor) this.seen.checkpoint()
    this.cursor = cursor ?? this.cursor
    return ids?.every((id) => this.seen.has(id)) ? undefined : gap
  }
}

export interface Position extends Pick<BacklogPosition, 'noticed'> {
  /** If it is undefined, the node is not asked for notices. */
  readonly cursor: string | undefined
}

/**
 * Lends a position to one subscription, whose notices no longer count once it has been replaced.
 */
export function lendPosition(position: Position | undefined, isCurrent: () => boolean): Position {
  return {
    get cursor() {
      return position?.cursor
    },
    noticed: (notice) => (isCurrent() ? position?.noticed(notice) : undefined),
  }
}
