/**
 * The commands in the coordination group's log. Applying them in order gives the same state on
 * every member.
 */

import {
  type KeyCondition,
  type KeyValue,
  KeyValueTable,
  type KeyWrite,
} from './key-values/key-value-table.ts'
import { type Lock, type LockPlace, Locks } from './locks/locks.ts'

export type Command =
  | {
      readonly op: 'write'
      readonly expected: readonly KeyCondition[]
      readonly writes: readonly KeyWrite[]
      readonly id: string
    }
  | ({ readonly op: 'acquire'; readonly name: string; readonly holders: number } & Omit<
      LockPlace,
      'token'
    >)
  | { readonly op: 'release'; readonly name: string; readonly holder: string }
  /** Raises the revision when a backup is restored. `above` is the backup's last revision. */
  | { readonly op: 'raise'; readonly above: number }

export type CommandTo<Op extends Command['op']> = Extract<Command, { op: Op }>

/** The outcome of a command, which is returned to the member that submitted it. */
export type Result =
  | { readonly revision: number }
  /** A condition failed. `refused` holds the key and its actual revision. */
  | { readonly refused: KeyCondition }
  | { readonly full: true }
  | { readonly place: LockPlace }
  | { readonly released: boolean }

export interface TouchedPlace {
  readonly name: string
  readonly holder: string
}

/**
 * The size of a revision jump. It is more than any group issues in years, and less than a
 * thousandth of the range of safe integers.
 */
const RAISED_BY = 1e12

interface SavedState {
  readonly revision: number
  readonly values: readonly KeyValue[]
  readonly locks: readonly Lock[]
  readonly results: readonly [string, Result][]
  readonly olderResults: readonly [string, Result][]
}

/**
 * The results of at least this many recent writes are remembered, so that a write can be retried
 * after its answer was lost.
 */
const RESULTS_MAX = 10_000

export class CoordinationMachine {
  keyValues = new KeyValueTable()
  locks = new Locks()
  /** The current revision, which increases with every applied command. */
  revision = 0
  #results = new Map<string, Result>()
  #olderResults = new Map<string, Result>()
  #touched: TouchedPlace[] = []

  /** Returns the lock places that were requested, granted or released since the last call. */
  takeTouched(): readonly TouchedPlace[] {
    const touched = this.#touched
    if (touched.length > 0) this.#touched = []
    return touched
  }

  /**
   * Applies a log entry.
   * @param text The entry's list of commands, as JSON text.
   * @param index The entry's log index.
   * @returns The outcome of each command.
   */
  apply(text: string, index: number): readonly Result[] {
    const commands = commandsOf(text)
    // In old logs an entry is a single command, whose revision is the entry's index.
    if (!text.startsWith('[')) this.revision = Math.max(this.revision, index - 1)
    return commands.map((command) => this.#run(command, ++this.revision))
  }

  #run(command: Command, revision: number): Result {
    switch (command.op) {
      case 'write':
        return this.#once(command.id, () => {
          const refused = this.keyValues.write(command.expected, command.writes, revision)
          if (refused === undefined) return { revision }
          return refused === 'full' ? { full: true } : { refused }
        })
      case 'acquire': {
        const { name, holder, holders, info, leaseMs } = command
        const place = this.locks.acquire(name, holders, { holder, info, leaseMs }, revision)
        this.#touched.push({ name, holder })
        return place === 'full' ? { full: true } : { place }
      }
      case 'raise':
        if (this.revision <= command.above) this.raise(command.above)
        return { revision: this.revision }
      case 'release': {
        const { holder, name } = command
        const released = this.locks.release(name, holder, revision)
        if (released !== undefined) this.#touched.push({ name, holder })
        if (released?.next !== undefined) this.#touched.push({ name, holder: released.next })
        return { released: released !== undefined }
      }
    }
  }

  /**
   * Moves revisions and fencing tokens far above any that other members may have issued after
   * `above`.
   */
  raise(above: number): void {
    this.revision = above + RAISED_BY
  }

  save(): string {
    const state: SavedState = {
      revision: this.revision,
      values: [...this.keyValues.all()],
      locks: this.locks.all(),
      results: [...this.#results],
      olderResults: [...this.#olderResults],
    }
    return JSON.stringify(state)
  }

  /** @param text The saved state, or undefined if none was ever saved. */
  restore(text: string | undefined): void {
    const { locks, olderResults, results, revision, values } =
      text === undefined ? EMPTY : (JSON.parse(text) as SavedState)
    this.keyValues = new KeyValueTable(values, revision)
    this.locks = new Locks(locks)
    this.revision = revision
    this.#touched = []
    this.#results = new Map(results)
    this.#olderResults = new Map(olderResults)
  }

  /** Returns the outcome of a write, if it is recent enough to be remembered. */
  resultOf(id: string): Result | undefined {
    return this.#results.get(id) ?? this.#olderResults.get(id)
  }

  /**
   * Runs a write only once per id, because a client retries a write whose answer it did not
   * receive.
   */
  #once(id: string, run: () => Result): Result {
    const known = this.#results.get(id) ?? this.#olderResults.get(id)
    if (known !== undefined) return known
    const result = run()
    // Results are kept in two generations, because repeatedly deleting the oldest key of a single
    // map becomes slow.
    if (this.#results.size === RESULTS_MAX) {
      this.#olderResults = this.#results
      this.#results = new Map()
    }
    this.#results.set(id, result)
    return result
  }
}

const EMPTY: SavedState = { revision: 0, values: [], locks: [], results: [], olderResults: [] }

/**
 * Parses the list of commands in an entry. An entry of a stored log can also be a single command.
 */
export function commandsOf(text: string): readonly Command[] {
  const commands = JSON.parse(text) as readonly Command[]
  return Array.isArray(commands) ? commands : [commands as unknown as Command]
}
