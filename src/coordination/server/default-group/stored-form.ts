/**
 * Stores the log in the format of the Python implementation, in which each entry has a checksum.
 * The state stored by a Python member can be imported, so that a member of this implementation can
 * replace it.
 */
import { createHash } from 'node:crypto'
import type { Env } from '../../../core/base/index.ts'
import {
  canonicalFloat,
  canonicalJson,
  compareCodePoints,
  errorLine,
  memberStarts,
  RawJson,
  scanArray,
  skipString,
  valueText,
} from '../../../core/wire/index.ts'
import { DamagedMemberError } from '../errors.ts'
import type { Entry } from '../raft/log.ts'
import type { StoredForm } from '../storage/member-store.ts'
import { entryOf, entryText } from './payloads.ts'

export function createStoredForm({ clock, random }: Pick<Env, 'clock' | 'random'>): StoredForm {
  return {
    textOf: (entry) => entryText(entry, `,"checksum":"${entryChecksum(entry)}"`),
    entryOf: (text, index) => checkedEntry(text, 0, index),
    snapshotText({ index, members, state, term }) {
      const record: SnapshotRecord = {
        last_included_index: index,
        last_included_term: term,
        // The state is Base64-encoded because databases store text, not arbitrary bytes.
        state_machine_state: btoa(state),
        configuration: [...members.voters].sort(compareCodePoints),
        snapshot_id: random.ulid(),
        created_at: clock.wall(),
        size_bytes: state.length,
      }
      return JSON.stringify({ ...record, checksum: snapshotChecksum(record) })
    },
    stateOf(text) {
      try {
        const { checksum, ...record } = JSON.parse(text) as SnapshotRecord & {
          readonly checksum: string
        }
        if (checksum === snapshotChecksum(record)) return atob(record.state_machine_state)
      } catch (error) {
        throw new DamagedMemberError('its snapshot cannot be read', { cause: error })
      }
      throw new DamagedMemberError('its snapshot does not match its checksum')
    },
  }
}

export interface SnapshotRecord {
  readonly last_included_index: number
  readonly last_included_term: number
  /** The state, encoded as Base64. */
  readonly state_machine_state: string
  /** The members, sorted. */
  readonly configuration: readonly string[]
  readonly snapshot_id: string
  /** When the snapshot was taken, in Unix seconds. */
  readonly created_at: number
  readonly size_bytes: number
}

/** The state that a member needs in order to replace another one. */
export interface TakenState {
  readonly term: number
  readonly votedFor: string | null
  readonly entries: readonly Entry[]
}

/**
 * Parses the `persistent_state.json` file of a Python member.
 * @throws {DamagedMemberError} If the file is invalid.
 */
export function readPythonState(text: string): TakenState {
  let state: Readonly<Record<string, unknown>>
  try {
    state = JSON.parse(text) as typeof state
  } catch (error) {
    throw new DamagedMemberError(`it is not JSON (${errorLine(error)})`, { cause: error })
  }
  const { current_term: term, log_entries: log, voted_for: votedFor = null } = state ?? {}
  if (!Number.isSafeInteger(term) || (term as number) < 0)
    throw new DamagedMemberError('it has no current_term')
  if (votedFor !== null && typeof votedFor !== 'string')
    throw new DamagedMemberError('its voted_for is not a node')
  if (!Array.isArray(log)) throw new DamagedMemberError('it has no log_entries')
  const entries: Entry[] = []
  if (log.length > 0)
    scanArray(text, memberStarts(text, text.indexOf('{')).get('log_entries') as number, (start) => {
      entries.push(checkedEntry(text, start, entries.length + 1))
    })
  return { term: term as number, votedFor, entries }
}

function checkedEntry(text: string, start: number, index: number): Entry {
  const damaged = (what: string, cause?: unknown) =>
    new DamagedMemberError(`entry ${index} of its log ${what}`, { cause })
  let parsed: { readonly checksum?: unknown }
  try {
    parsed = JSON.parse(valueText(text, start)) as typeof parsed
  } catch (error) {
    throw damaged('cannot be read', error)
  }
  const entry = entryOf(parsed, text, start)
  if (entry === undefined) throw damaged('is none')
  if (entry.index !== index) throw damaged(`says that it is entry ${entry.index}`)
  if (parsed.checksum !== entryChecksum(entry)) throw damaged('does not match its checksum')
  return entry
}

/** @internal */
export function entryChecksum({
  clientId,
  command,
  index,
  requestId,
  term,
  timestamp,
  type,
}: Entry): string {
  return sha256({
    client_id: clientId,
    command: new RawJson(command),
    entry_type: type,
    index,
    request_id: requestId,
    term,
    timestamp: new RawJson(canonicalFloat(timestamp)),
  })
}

/** @internal */
export function snapshotChecksum({ size_bytes: _, ...record }: SnapshotRecord): string {
  return sha256({
    ...record,
    created_at: new RawJson(canonicalFloat(record.created_at)),
    state_machine_state: Buffer.from(record.state_machine_state, 'base64').toString('hex'),
  })
}

function sha256(value: object): string {
  return createHash('sha256')
    .update(spaced(canonicalJson(value)))
    .digest('hex')
}

/** Adds a space after each comma and colon outside of strings. */
function spaced(text: string): string {
  let out = ''
  let copied = 0
  for (let at = 0; at < text.length; at++) {
    const character = text[at]
    if (character === '"') at = skipString(text, at) - 1
    else if (character === ',' || character === ':') {
      out += `${text.slice(copied, at + 1)} `
      copied = at + 1
    }
  }
  return out + text.slice(copied)
}
