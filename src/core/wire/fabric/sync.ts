/**
 * The `fabric-sync` frames, with which nodes that announce `sync/1` keep their catalogs in sync.
 *
 * Each such node owns one versioned record. The record holds the node's entries and the tombstones
 * of its removed entries, each with the version at which it last changed. The state of a record is
 * identified by its stamp, which consists of an epoch, a version and a heartbeat counter (`beat`).
 * The messages advertise stamps (`have`), request the state that a stamp advertises (`want`), send
 * that state (`state`), and compare whole catalogs cheaply (`digest`, `buckets`, `items`). Stamps
 * and versioned entries are numerous, so they are sent as short arrays.
 *
 *     {"role":"fabric-sync","payload":{"kind":"have",
 *       "items":[["ws://a:1",1761000000000,4,19,250]]}}
 *
 * A stamp may end with its node's self-report (see self-report.ts).
 */
import { type TSchema, Type } from 'typebox'
import * as t from '../codec/fields.ts'
import { scanArray } from '../codec/json-scan.ts'
import { FrameError } from '../errors.ts'
import {
  cacheProfileEntry,
  cacheRoleEntry,
  cacheRoleRemoval,
  functionEntry,
  functionRemoval,
  nodeEntry,
  nodeRemoval,
  queueEntry,
  queueRemoval,
  serviceEntry,
  serviceRemoval,
  topicEntry,
} from './catalog.ts'
import { selfReport } from './self-report.ts'

/**
 * The maximum total number of elements in all lists of one message. A message with more is rejected
 * without being decoded.
 */
export const SYNC_ITEMS_MAX = 50_000

/** The entry and key formats of each of the seven catalog tables. */
const tables = {
  nodes: { entry: nodeEntry, key: nodeRemoval },
  functions: { entry: functionEntry, key: functionRemoval },
  topics: { entry: topicEntry, key: t.id },
  queues: { entry: queueEntry, key: queueRemoval },
  services: { entry: serviceEntry, key: serviceRemoval },
  caches: { entry: cacheRoleEntry, key: cacheRoleRemoval },
  cache_profiles: { entry: cacheProfileEntry, key: nodeRemoval },
}
type Tables = typeof tables
export type SyncKind = keyof Tables

/** An entry, and the version of its owner's record at which it last changed. */
export type VersionedEntry = {
  [K in SyncKind]: {
    readonly kind: K
    readonly version: number
    readonly entry: t.RecordOf<Tables[K]['entry']>
  }
}[SyncKind]
export type VersionedRemoval = {
  [K in SyncKind]: {
    readonly kind: K
    readonly version: number
    readonly key: t.RecordOf<Tables[K]['key']>
  }
}[SyncKind]
const SYNC_KINDS = Object.keys(tables) as readonly SyncKind[]

/**
 * Declares an object that is sent as an array, with its members identified by position. Only
 * trailing members may be omitted. A reader ignores trailing members that it does not know.
 */
function tuple<F extends Readonly<Record<string, t.Field<unknown>>>>(
  fields: F,
): t.RecordField<TupleOf<F>> {
  const members = Object.entries(fields)
  const usesText = members.some(([, field]) => field.usesText)
  return {
    schema: Type.Tuple(members.map(([, field]) => field.schema as TSchema)),
    usesText,
    read(value, reading, at) {
      if (!Array.isArray(value)) throw new FrameError('', 'must be an array')
      const starts: number[] = []
      if (usesText) scanArray(reading.text, at, (start) => starts.push(start))
      const out: Record<string, unknown> = {}
      members.forEach(([name, field], i) => {
        try {
          const read = field.read(value[i], reading, starts[i] ?? -1)
          if (read !== undefined) out[name] = read
        } catch (error) {
          throw error instanceof FrameError ? error.within(name) : error
        }
      })
      return out as TupleOf<F>
    },
    write(value) {
      let body = ''
      for (const [name, field] of members) {
        const written = field.write((value as Record<string, unknown>)[name])
        if (written === undefined) break
        body += body === '' ? written : `,${written}`
      }
      return `[${body}]`
    },
  }
}
type TupleOf<F extends Readonly<Record<string, t.Field<unknown>>>> = t.RecordOf<
  ReturnType<typeof t.record<F>>
>

/**
 * The maximum epoch, version or beat. Receivers increment these counters and store them with a few
 * extra bits, so they must stay well below 2^53.
 */
const COUNTER_MAX = 2 ** 48

function counter(otherwise?: number): t.RecordField<number> {
  const field = t.natural(otherwise)
  return {
    ...field,
    schema: Type.Integer({ minimum: 0, maximum: COUNTER_MAX }),
    read(value, reading, at) {
      const count = field.read(value, reading, at)
      if (count > COUNTER_MAX) throw new FrameError('', `must be at most ${COUNTER_MAX}`)
      return count
    },
  }
}

const stamp = tuple({
  node_id: t.id,
  epoch: counter(),
  version: counter(),
  beat: counter(),
  age_ms: t.natural(0),
  report: selfReport,
})
/**
 * Identifies the state of a record that a node holds. `epoch` is the owner's start time in Unix
 * milliseconds. `version` increases with each change by the owner, and `beat` with each of its
 * heartbeats. `age_ms` is the age of that heartbeat, summed over all nodes that relayed it.
 * `report` is the self-report that came with the heartbeat.
 */
export type SyncStamp = t.RecordOf<typeof stamp>

const wish = tuple({ node_id: t.id, epoch: counter(), since: counter() })
/**
 * A request for the changes to a record after version `since` of `epoch`. A `since` of 0 requests
 * the whole record.
 */
export type SyncWish = t.RecordOf<typeof wish>

function versioned<T>(field: t.RecordField<T>, name: 'entry' | 'key') {
  return tuple({ version: counter(), [name]: field })
}

const versionedEntries = t.record(
  Object.fromEntries(
    SYNC_KINDS.map((kind) => [
      kind,
      t.list(versioned(tables[kind].entry as t.RecordField<unknown>, 'entry')),
    ]),
  ),
)
const versionedKeys = t.defaulted(
  t.record(
    Object.fromEntries(
      SYNC_KINDS.map((kind) => [
        kind,
        t.list(versioned(tables[kind].key as t.RecordField<unknown>, 'key')),
      ]),
    ),
  ),
)

const heldModel = tuple({ epoch: counter(), version: counter() })

const sentModel = tuple({ epoch: counter(), version: counter(), functions: t.natural() })
/**
 * Identifies the state of the sender's own record, to which `alike` refers, and gives the number of
 * functions in it.
 */
export type SyncSentModel = t.RecordOf<typeof sentModel>

const alikeRun = tuple({
  version: counter(),
  advertised_at: t.time(),
  first: t.natural(),
  count: t.natural(),
})
/**
 * An `alikeRun` stands for a run of functions that are identical to the sender's own except for
 * their owner. It covers `count` functions from position `first`, in key order. Its `version` and
 * `advertised_at` are those of the owner.
 */

const head = {
  node_id: t.id,
  cluster_id: t.text(''),
  instance_id: t.text(''),
  epoch: counter(),
  version: counter(),
  beat: counter(),
  age_ms: t.natural(0),
  report: selfReport,
  /**
   * The state contains the changes after this version. If it is 0, the state is the whole record,
   * and any entry that it does not list does not exist.
   */
  since: counter(0),
  /**
   * Set on every piece of a record that is too large for one frame. It is the version of the
   * complete record. Each piece continues the previous one.
   */
  whole: t.omittable(counter()),
  /**
   * Runs of functions that match the sender's own. They are sent only to a node whose request
   * included a `model`.
   */
  alike: t.omittable(t.list(alikeRun)),
}
const headRecord = t.record(head)
const wireState = t.record({ ...head, entries: versionedEntries, removals: versionedKeys })

/** A record's complete state, its changes since some version, or one piece of either. */
export interface SyncState extends t.RecordOf<typeof headRecord> {
  readonly entries: readonly VersionedEntry[]
  readonly removals: readonly VersionedRemoval[]
}

const state: t.RecordField<SyncState> = {
  ...wireState,
  read(value, reading, at) {
    const { entries, removals, ...rest } = wireState.read(value, reading, at)
    return {
      ...rest,
      entries: flat(entries) as readonly VersionedEntry[],
      removals: flat(removals) as readonly VersionedRemoval[],
    }
  },
  write: ({ entries, removals, ...rest }) =>
    wireState.write({
      ...rest,
      entries: grouped(entries),
      removals: grouped(removals),
    } as t.RecordOf<typeof wireState>),
}

function flat(groups: Readonly<Record<string, readonly object[]>>): object[] {
  return SYNC_KINDS.flatMap((kind) => (groups[kind] ?? []).map((element) => ({ kind, ...element })))
}

function grouped(elements: readonly { readonly kind: SyncKind }[]): Record<string, object[]> {
  const groups: Record<string, object[]> = Object.fromEntries(SYNC_KINDS.map((kind) => [kind, []]))
  for (const element of elements) groups[element.kind]?.push(element)
  return groups
}

const kinds = {
  /** Advertises the record states that the sender has. */
  have: t.record({ kind: t.literal('have'), items: t.list(stamp) }),
  /**
   * Requests records that the sender lacks. If `model` is set, the reply need not repeat entries
   * that are also in the replying node's own record.
   */
  want: t.record({ kind: t.literal('want'), owners: t.list(wish), model: t.omittable(heldModel) }),
  state: t.record({
    kind: t.literal('state'),
    owners: t.list(state),
    model: t.omittable(sentModel),
  }),
  /**
   * A hash of all stamps, excluding their beats. `overdue` lists the records from whose owners the
   * sender has not heard for too long.
   */
  digest: t.record({
    kind: t.literal('digest'),
    hash: t.text(),
    count: t.natural(0),
    overdue: t.list(stamp),
  }),
  /** Sent when the digests differ. It has one hash for each bucket of records. */
  buckets: t.record({ kind: t.literal('buckets'), hashes: t.texts }),
  /** Lists all the sender's stamps in the buckets whose hashes differ. */
  items: t.record({ kind: t.literal('items'), buckets: t.list(t.natural()), items: t.list(stamp) }),
}
export type SyncMessageKind = keyof typeof kinds
export const SYNC_MESSAGE_KINDS = Object.keys(kinds) as readonly SyncMessageKind[]
export type SyncMessageOf<K extends SyncMessageKind> = t.RecordOf<(typeof kinds)[K]>
export type SyncMessage = { [K in SyncMessageKind]: SyncMessageOf<K> }[SyncMessageKind]

/** The frame as a value, which is how in-process connections pass it. */
export interface SyncFrame {
  readonly role: 'fabric-sync'
  readonly payload: SyncMessage
}

/**
 * The result of decoding a sync frame. `dropped` lists the invalid list elements that were skipped.
 */
export type SyncDecodeResult =
  | { readonly message: SyncMessage; readonly dropped: readonly FrameError[] }
  | { readonly rejected: string }

/**
 * @param frame The parsed frame.
 * @param frameText The text from which the frame was parsed.
 * @param now The current time in Unix seconds, used for any missing timestamp.
 */
export function decodeSync(
  frame: { payload?: unknown },
  frameText: string,
  now: number,
): SyncDecodeResult {
  const payload = frame.payload as { kind?: unknown } | null | undefined
  const kind = payload?.kind
  if (typeof kind !== 'string' || !Object.hasOwn(kinds, kind))
    return {
      rejected: kind === undefined ? 'kind is missing' : `unknown kind ${JSON.stringify(kind)}`,
    }
  const count = countElements(payload, 0)
  if (count > SYNC_ITEMS_MAX)
    return { rejected: `${count} list elements are more than ${SYNC_ITEMS_MAX}` }
  const dropped: FrameError[] = []
  try {
    const reader = kinds[kind as SyncMessageKind] as t.RecordField<SyncMessage>
    return {
      message: t.readMember(reader, frame, 'payload', { text: frameText, now, dropped }),
      dropped,
    }
  } catch (error) {
    if (error instanceof FrameError) return { rejected: error.message }
    throw error
  }
}

export function encodeSync(message: SyncMessage): string {
  return `{"role":"fabric-sync","payload":${(kinds[message.kind] as t.RecordField<SyncMessage>).write(message)}}`
}

/** Returns the maximum number of bytes that an entry or removal adds to a `state` frame. */
export function versionedBytes(element: VersionedEntry | VersionedRemoval): number {
  const { entry, key } = tables[element.kind]
  const body =
    'entry' in element
      ? (entry as t.RecordField<unknown>).write(element.entry)
      : (key as t.RecordField<unknown>).write(element.key)
  return textBytes(body) + VERSION_BYTES
}

/**
 * The maximum size of the wrapper around an entry: `[9007199254740991,` before it and `],` after
 * it.
 */
const VERSION_BYTES = 20

/** Every list in the protocol (payload, owners, entries by kind) lies within this nesting depth. */
const LIST_DEPTH_MAX = 5

function countElements(value: unknown, depth: number): number {
  if (typeof value !== 'object' || value === null || depth > LIST_DEPTH_MAX) return 0
  if (Array.isArray(value)) {
    let count = value.length
    // The members of a tuple are not counted as elements, but owners and the lists inside them are.
    if (depth <= 2)
      for (const element of value)
        if (!Array.isArray(element)) count += countElements(element, depth + 1)
    return count
  }
  let count = 0
  for (const member of Object.values(value)) count += countElements(member, depth + 1)
  return count
}

/** Returns the length of a string in bytes of UTF-8, the encoding of every frame. */
export function textBytes(text: string): number {
  let bytes = text.length
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i)
    if (code < 0x80) continue
    // Each half of a surrogate pair counts as two bytes, which adds up to the four bytes of its
    // character.
    bytes += code < 0x800 || (code >= 0xd800 && code < 0xe000) ? 1 : 2
  }
  return bytes
}
