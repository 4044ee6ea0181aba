/**
 * The entries for which this node is the home node, which runs their strong operations.
 *
 * They are kept in a separate store that only strong operations have written to since the process
 * started. The node's ordinary copies may have come from other nodes, and may be older than a
 * strong write made before a restart. Each strong change is also applied to the ordinary copies, on
 * this node and on others, so that all other readers see it.
 */
import type { Clock, Env } from '../../../core/base/index.ts'
import { CACHE_LEVELS, type CacheOptions } from '../../wire/index.ts'
import type { Copies } from '../copies/copies.ts'
import { isNewer } from '../copies/copy.ts'
import { keyText } from '../keys.ts'
import { ALL_LEVELS, CacheLevels, type Levels } from '../levels.ts'
import type { OtherCopies } from '../others.ts'

export interface HomeLevelsDeps {
  readonly env: Pick<Env, 'clock'>
  readonly nodeId: () => string
  /** The copies written by strong operations only. */
  readonly decided: Copies
  /** The node's ordinary copies; see {@link besideDecided}. */
  readonly copies: Copies
  /**
   * The ordinary levels, from which an operation that is not strong reads an entry that `decided`
   * lacks.
   */
  readonly levels: Pick<Levels, 'find'>
  readonly others: () => OtherCopies | undefined
}

export function createHomeLevels(deps: HomeLevelsDeps): Levels {
  const { copies, decided, env, levels, nodeId, others } = deps
  const everybody: OtherCopies = {
    async find(key, options) {
      // A strong operation ignores other copies, because this node did not write them as the key's
      // home.
      if (options.consistency_level === 'strong') return undefined
      const found = await levels.find(key, options)
      // Merely reading another copy must not add it to `decided`, so `from` is left undefined.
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
 * Wraps the ordinary copies of a home node. An operation that is not strong may overwrite an entry
 * that a strong operation wrote. The strong value is then no longer the latest, and the latest
 * value was not written strongly, so strong operations find nothing.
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
 * Adjusts a request's options for running on the home node: its own copy is read first, and every
 * node is told of a change.
 */
export function optionsAtHome(options: CacheOptions): CacheOptions {
  return { ...options, prefer_local: true, cache_levels: CACHE_LEVELS }
}
