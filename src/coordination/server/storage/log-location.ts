/**
 * Locates a member's log and snapshots. They are in a dedicated journal if the storage supports
 * journals, and otherwise in the node's database. A log that is found in the database of such a
 * storage is migrated to a journal once. The database's copy is then marked as unusable, because a
 * member that continued with it would have forgotten votes.
 */
import type { LogScope } from '../../../core/base/index.ts'
import type { Journal, LogStore, Promised, StateStorage } from '../../../core/storage/index.ts'
import { DamagedMemberError } from '../errors.ts'
import { type LogState, logStateOf } from './log-state.ts'

export interface LogLocation {
  readonly logs: Promised<LogStore>
  readonly snapshots: Snapshots
  /** The path of the log's file, or undefined if the log has no file of its own. */
  readonly path?: string
  /** Returns why writes are blocked, or undefined if they are not. */
  readonly trouble?: Journal['trouble']
}

/** Stores the texts of snapshots, keyed by the index of the last entry that each covers. */
export interface Snapshots {
  get(index: number): Promise<string | undefined>
  put(index: number, text: string): Promise<void>
  /** Removes a snapshot that a newer one has replaced. */
  remove(index: number): Promise<void>
}

/** The state left in the database after the log has been migrated. No member accepts its format. */
const MOVED = '{"format":2}'
/**
 * The state of a journal that has no member yet. A journal with no state at all cannot be the one
 * that the log was migrated to.
 */
export const NO_MEMBER = ''
const NAMESPACE = 'mpreg:raft'
const PAGE = 1_000

/**
 * Opens a member's log, and migrates it if necessary. Rejects with `DamagedMemberError` or
 * `StorageError`.
 * @param mayBeginAnew Whether to start as a new member if the journal is missing. The new member
 *   gets a new id, so it cannot vote a second time in place of the old one.
 */
export async function openLogLocation(
  storage: StateStorage,
  group: string,
  report: LogScope,
  mayBeginAnew: boolean,
): Promise<LogLocation> {
  const before: LogLocation = { logs: storage.logs, snapshots: snapshotsByKey(storage, group) }
  if (storage.journal === undefined) return before
  const log = `raft/${group}`
  const journal = await storage.journal(`raft-${group}`)
  const { logs, path } = journal
  const location: LogLocation = {
    logs,
    path,
    trouble: () => journal.trouble(),
    snapshots: snapshotsInLog(logs, `${log}/snapshots`),
  }
  const old = await before.logs.bounds(log)
  const { next, state } = await logs.bounds(log)
  const left = old.state === null || old.state === MOVED ? undefined : logStateOf(old.state, [1, 2])

  if (state === null) {
    if (left !== undefined) {
      // Change the format first, so that no member can use the log during the migration.
      await before.logs.write(log, { entries: [], state: JSON.stringify({ ...left, format: 2 }) })
      await migrateLog(before, location, log, left)
      report.info(`log moved path=${path}`)
    } else {
      if (old.state === MOVED) {
        if (!mayBeginAnew) throw new DamagedMemberError(`its log is missing at ${path}`)
        report.warn(
          `the log of this member is missing at ${path}, so it starts empty, like a member that has lost its storage`,
        )
      }
      await logs.write(log, { from: 1, entries: [], state: NO_MEMBER })
    }
  } else if (
    left !== undefined &&
    state !== NO_MEMBER &&
    isAhead(left, old.next, logStateOf(state), next)
  ) {
    throw new DamagedMemberError('an earlier release has continued with a copy of its log')
  }
  if (old.state !== MOVED) {
    await before.logs.write(log, { from: 1, entries: [], state: MOVED })
    if (left?.snapshot) await before.snapshots.remove(left.snapshot.index)
  }
  return location
}

/**
 * Copies a log to its new location. The state is written last, so an interrupted migration is
 * simply repeated.
 */
async function migrateLog(
  from: LogLocation,
  to: LogLocation,
  log: string,
  state: LogState,
): Promise<void> {
  const { first, next } = await from.logs.bounds(log)
  for (let position = first; position < next;) {
    const entries = await from.logs.read(log, position, PAGE)
    if (entries.length === 0)
      throw new DamagedMemberError(
        `its log ends at ${position + state.offset}, not at ${next + state.offset}`,
      )
    await to.logs.write(log, { ...(position === first && { from: 1 }), entries })
    position += entries.length
  }
  const index = state.snapshot?.index
  const snapshot = index === undefined ? undefined : await from.snapshots.get(index)
  if (index !== undefined && snapshot !== undefined) await to.snapshots.put(index, snapshot)
  await to.logs.write(log, {
    entries: [],
    state: JSON.stringify({ ...state, format: 1, offset: state.offset + first - 1 }),
  })
}

function isAhead(left: LogState, leftNext: number, state: LogState, next: number): boolean {
  return (
    left.id === state.id &&
    (left.term > state.term ||
      (left.term === state.term && leftNext + left.offset > next + state.offset))
  )
}

function snapshotsByKey({ keys }: Pick<StateStorage, 'keys'>, group: string): Snapshots {
  const key = (index: number) => `${group}/${index}`
  return {
    get: (index) => keys.get(NAMESPACE, key(index), 0),
    put: (index, text) => keys.put(NAMESPACE, key(index), text, null),
    async remove(index) {
      await keys.remove(NAMESPACE, key(index))
    },
  }
}

/** Stores each snapshot as an entry of a log, prefixed with the last index that it covers. */
function snapshotsInLog(logs: Promised<LogStore>, log: string): Snapshots {
  return {
    async get(index) {
      const { first, next } = await logs.bounds(log)
      const texts = await logs.read(log, first, next - first)
      const start = `${index}:`
      return texts.findLast((text) => text.startsWith(start))?.slice(start.length)
    },
    async put(index, text) {
      await logs.write(log, { entries: [`${index}:${text}`] })
    },
    async remove() {
      await logs.trim(log, (await logs.bounds(log)).next - 1)
    },
  }
}
