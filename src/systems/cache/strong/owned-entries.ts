/**
 * The entries that this node decides about, for strong operations.
 *
 * They lie in copies of their own, which only strong operations of this run have written. What else
 * the node holds may have come from others, and be older than what was decided before a restart.
 * Each change goes to the other copies as well, here and elsewhere, so that everybody else sees it
 * too.
 */
import type { Clock, Env } from '../../../base/index.ts'
import { CACHE_LEVELS, type CacheOptions } from '../../../wire/index.ts'
import type { Copies } from '../copies/copies.ts'
import { isNewer } from '../copies/copy.ts'
import { keyText } from '../keys.ts'
import { ALL_LEVELS, CacheLevels, type Levels } from '../levels.ts'
import type { OtherCopies } from '../others.ts'

export interface HomeLevelsDeps {
  readonly env: Pick<Env, 'clock'>
  readonly nodeId: () => string
  /** Of strong operations only. */
  readonly decided: Copies
  /** All others of this node: {@link besideDecided}. */
  readonly copies: Copies
  /** What operations that are not strong begin with, where nothing was decided. */
  readonly levels: Pick<Levels, 'find'>
  readonly others: () => OtherCopies | undefined
}

export function createHomeLevels(deps: HomeLevelsDeps): Levels {
  const { copies, decided, env, levels, nodeId, others } = deps
  const everybody: OtherCopies = {
    async find(key, options) {
      // Whatever others have, it was not decided here.
      if (options.consistency_level === 'strong') return undefined
      const found = await levels.find(key, options)
      // Reading a copy of others does not decide about it.
      return found && { copy: found.copy, level: 'L3', hops: found.hops, from: undefined }
    },
    changedAt: (key) =>
      Math.max(others()?.changedAt(key) ?? 0, copies.peek(keyText(key))?.writtenAt ?? 0),
    isAlone: false,
    changedAgain: () => undefined,
    changed(copy, options) {
      void copies.keep(copy, ALL_LEVELS)
      others()?.changed(copy, options)
    },
    invalidated: (...given) => others()?.invalidated(...given),
  }
  return new CacheLevels({ env, nodeId, copies: decided, others: () => everybody })
}

/**
 * The other copies of a home. An operation that is not strong may change an entry that was decided
 * about. Then what was decided is no longer the latest, and the latest was not decided: strong
 * operations find nothing.
 */
export function besideDecided(copies: Copies, decided: Copies, clock: Clock): Copies {
  return {
    ...copies,
    peek: (text) => copies.peek(text) ?? decided.peek(text),
    stamp: (text) => copies.stamp(text) ?? decided.stamp(text),
    rewrite: () => false,
    keep(copy, levels, from) {
      const known = decided.peek(keyText(copy.key))
      if (known?.value !== undefined && isNewer(copy, known, clock))
        void decided.keep({ ...copy, value: undefined }, ALL_LEVELS, from)
      return copies.keep(copy, levels, from)
    },
    async drop(matches, by) {
      const [removed] = await Promise.all([copies.drop(matches, by), decided.drop(matches, by)])
      return removed
    },
    get downMs() {
      return copies.downMs
    },
    start() {
      void decided.start()
      return copies.start()
    },
    stop() {
      void decided.stop()
      return copies.stop()
    },
  }
}

/**
 * Of a request at the node that decides: what was decided comes first, and every node is to learn
 * of the change.
 */
export function optionsAtHome(options: CacheOptions): CacheOptions {
  return { ...options, prefer_local: true, cache_levels: CACHE_LEVELS }
}
