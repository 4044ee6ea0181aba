/**
 * The persistent state of a Raft member (figure 2 of the paper): the log, term and vote, which are
 * written together, and the newest snapshot. When a snapshot from the leader extends past the end
 * of the stored log, positions in the store no longer equal Raft indexes. `offset` in the stored
 * state is the difference between them.
 */
import type { LogScope } from '../../../core/base/index.ts'
import { type LogBounds, type StateStorage, StorageError } from '../../../core/storage/index.ts'
import { DamagedMemberError, damageAdvice } from '../errors.ts'
import type { Entry } from '../raft/log.ts'
import type { Members, Snapshot } from '../raft/messages.ts'
import type { RaftWrite, StoredState } from '../raft/stored-state.ts'
import { type LogLocation, NO_MEMBER, openLogLocation } from './log-location.ts'
import { type LogState, logStateOf } from './log-state.ts'

export interface StoredMember extends StoredState {
  /**
   * The member id, which also identifies this storage. A node that loses its storage comes back as
   * a different member.
   */
  readonly id: string
}

/** The format in which entries and snapshots are stored. */
export interface StoredForm {
  textOf(entry: Entry): string
  /**
   * Decodes a stored entry.
   * @param index The index that the entry must have.
   * @throws {DamagedMemberError} If the entry is corrupt or has another index.
   */
  entryOf(text: string, index: number): Entry
  snapshotText(snapshot: Snapshot): string
  /**
   * Extracts the state from a stored snapshot.
   * @throws {DamagedMemberError} If the snapshot is corrupt.
   */
  stateOf(text: string): string
}

const PAGE = 10_000
const OWN_FORM: StoredForm = {
  textOf,
  entryOf,
  snapshotText: ({ state }) => state,
  stateOf: (text) => text,
}

export class MemberStore {
  readonly #storage: StateStorage
  readonly #group: string
  readonly #report: LogScope
  readonly #form: StoredForm
  /** The name of the log within its location. */
  readonly #log: string
  /** Undefined until `load` has been called. */
  #location: LogLocation | undefined
  #state: LogState | undefined
  /** The text of the state that was written last. */
  #stateText = ''
  /** The position after the last stored entry. */
  #next = 1

  constructor(storage: StateStorage, group: string, report: LogScope, form = OWN_FORM) {
    this.#storage = storage
    this.#group = group
    this.#report = report
    this.#form = form
    this.#log = `raft/${group}`
  }

  /** Returns why writes are blocked, or undefined if they are not. */
  trouble(): string | undefined {
    return this.#location?.trouble?.()
  }

  /**
   * Loads the stored member, and must be called before any other method. Resolves to undefined if
   * this storage has never had a member. Rejects with `DamagedMemberError` if the stored state is
   * corrupt.
   * @param mayBeginAnew See {@link openLogLocation}.
   */
  async load(mayBeginAnew = false): Promise<StoredMember | undefined> {
    try {
      this.#location = await openLogLocation(this.#storage, this.#group, this.#report, mayBeginAnew)
      return await this.#read(this.#location)
    } catch (error) {
      if (error instanceof StorageError && error.code === 'storage_damaged')
        throw new DamagedMemberError(
          error.message,
          { cause: error },
          damageAdvice(error.message, 'that file'),
        )
      // Advise removing only the log's file. The node's other data is in other files, which can be
      // kept.
      if (error instanceof DamagedMemberError && this.#location?.path !== undefined)
        throw new DamagedMemberError(
          error.damage,
          { cause: error },
          damageAdvice(error.damage, this.#location.path),
        )
      throw error
    }
  }

  /**
   * Stores a new member.
   * @param snapshot The snapshot that the member starts from, which replaces everything stored
   *   before. By default the member starts empty.
   */
  async found(id: string, members: Members, snapshot?: Snapshot): Promise<StoredMember> {
    const { logs, snapshots } = this.#opened
    const before = this.#state
    const founded = { id, term: snapshot?.term ?? 0, votedFor: null, members }
    if (snapshot === undefined) this.#state = { format: 1, ...founded, offset: 0, snapshot: null }
    else {
      const { index, term } = snapshot
      await snapshots.put(index, this.#form.snapshotText(snapshot))
      const { first } = await logs.bounds(this.#log)
      this.#state = {
        format: 1,
        ...founded,
        offset: index + 1 - first,
        snapshot: { index, term, members },
        coveredIndex: index,
      }
    }
    await this.#writeLog([], 1)
    if (before?.snapshot) await snapshots.remove(before.snapshot.index)
    this.#report.info(`member founded members=${members.voters.length}`)
    return { ...founded, snapshot, entries: [] }
  }

  async write(change: RaftWrite): Promise<void> {
    const { coveredIndex, entries, from, snapshot, term, votedFor } = change
    if (this.#state === undefined) throw new Error('a member is founded before it writes')
    const { logs, snapshots } = this.#opened
    const before = this.#state
    // The snapshot is stored before the log refers to it.
    if (snapshot !== undefined)
      await snapshots.put(snapshot.index, this.#form.snapshotText(snapshot))
    let { offset } = before
    let position = from === undefined ? undefined : from - offset
    if (position !== undefined && from !== undefined && position > this.#next) {
      position = (await logs.bounds(this.#log)).first
      offset = from - position
    }
    this.#state = {
      ...before,
      term,
      votedFor,
      offset,
      coveredIndex,
      snapshot:
        snapshot === undefined
          ? before.snapshot
          : { index: snapshot.index, term: snapshot.term, members: snapshot.members },
    }
    const bounds = await this.#writeLog(entries.map(this.#form.textOf), position)
    if (this.#report.debugOn)
      this.#report.debug(
        `stored term=${term} voted_for=${votedFor ?? '-'} from=${from ?? '-'} entries=${entries.length}`,
      )
    if (snapshot === undefined) return
    if (this.#report.debugOn) this.#report.debug(`snapshot stored index=${snapshot.index}`)
    if (before.snapshot !== null) await snapshots.remove(before.snapshot.index)
    const covered = coveredIndex + 1 - offset
    if (covered > bounds.first) await logs.trim(this.#log, Math.min(covered, this.#next))
  }

  get #opened(): LogLocation {
    if (this.#location === undefined) throw new Error('a member is loaded before it writes')
    return this.#location
  }

  /**
   * Writes entries and the state. The state is omitted if it has not changed since the last write.
   */
  async #writeLog(entries: readonly string[], from: number | undefined): Promise<LogBounds> {
    const text = JSON.stringify(this.#state)
    const bounds = await this.#opened.logs.write(this.#log, {
      from,
      entries,
      state: text === this.#stateText ? undefined : text,
    })
    this.#stateText = text
    this.#next = bounds.next
    return bounds
  }

  async #read(location: LogLocation): Promise<StoredMember | undefined> {
    const bounds = await location.logs.bounds(this.#log)
    this.#next = bounds.next
    if (bounds.state === null || bounds.state === NO_MEMBER) return undefined
    this.#state = logStateOf(bounds.state)
    const { coveredIndex, id, members, offset, snapshot: saved, term, votedFor } = this.#state
    let snapshot: Snapshot | undefined
    try {
      if (saved !== null) snapshot = await this.#readSnapshot(location, saved)
    } catch (error) {
      // A damaged snapshot can be ignored if the log still has all entries.
      if (!(error instanceof DamagedMemberError) || coveredIndex !== 0) throw error
      this.#report.warn(`${error.damage}: the whole log is applied instead`)
    }
    const covered = coveredIndex ?? saved?.index ?? 0
    const entries = (await this.#readEntries(location, bounds.first, offset)).filter(
      ({ index }) => index > covered,
    )
    if (entries.length > 0 && entries[0]?.index !== covered + 1)
      throw new DamagedMemberError(
        `its log begins at ${entries[0]?.index}, and ${covered + 1} is missing`,
      )
    this.#report.info(
      `log read entries=${entries.length} snapshot=${snapshot?.index ?? 0} term=${term}`,
    )
    return { id, term, votedFor, members, snapshot, entries }
  }

  async #readEntries({ logs }: LogLocation, first: number, offset: number): Promise<Entry[]> {
    const entries: Entry[] = []
    for (let position = first; position < this.#next;) {
      const texts = await logs.read(this.#log, position, PAGE)
      if (texts.length === 0)
        throw new DamagedMemberError(
          `its log ends at ${position + offset}, not at ${this.#next + offset}`,
        )
      for (const text of texts) entries.push(this.#form.entryOf(text, position++ + offset))
    }
    return entries
  }

  async #readSnapshot(
    { snapshots }: LogLocation,
    saved: Omit<Snapshot, 'state'>,
  ): Promise<Snapshot> {
    const text = await snapshots.get(saved.index)
    if (text === undefined)
      throw new DamagedMemberError(`the snapshot up to entry ${saved.index} is missing`)
    return { ...saved, state: this.#form.stateOf(text) }
  }
}

function textOf({ clientId, command, index, requestId, term, timestamp, type }: Entry): string {
  return `[${index},${term},"${type}",${command},${JSON.stringify([clientId, requestId, timestamp]).slice(1)}`
}

function entryOf(text: string, expected: number): Entry {
  const damaged = (what: string, cause?: unknown) =>
    new DamagedMemberError(`entry ${expected} of its log ${what}`, { cause })
  let parts: [number, number, Entry['type'], unknown, string, string, number]
  try {
    parts = JSON.parse(text) as typeof parts
  } catch (error) {
    throw damaged('cannot be read', error)
  }
  const [index, term, type, command, clientId, requestId, timestamp] = parts
  if (index !== expected || !Number.isInteger(term)) throw damaged(`says that it is entry ${index}`)
  return { index, term, type, command: JSON.stringify(command), clientId, requestId, timestamp }
}
