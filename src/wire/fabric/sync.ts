/**
 * `fabric-sync`: how nodes that announce `sync/1` keep their catalogs equal.
 *
 * Every such node owns one versioned record: its entries and the tombstones of those it removed,
 * each with the version at which it last changed. A record is named by its stamp (epoch, version,
 * beat); the messages spread stamps (`have`), request what a stamp promises (`want`), send it
 * (`state`), and compare whole catalogs cheaply (`digest`, `buckets`, `items`). Stamps and
 * versioned entries travel as short arrays, since there are many of them.
 *
 *     {"role":"fabric-sync","payload":{"kind":"have","items":[["ws://a:1",1761000000000,4,19,250]]}}
 *
 * A stamp may end with what its node reports of itself (self-report.ts).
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

/** Most elements in all lists of one message together; a message with more is refused unread. */
export const SYNC_ITEMS_MAX = 50_000

/** Each of the seven tables, with its entry and key. */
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
 * An object that travels as an array, members by position. Only the last ones may be left out;
 * older nodes skip those they do not know.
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
 * Receivers raise epochs, versions and beats, and store them with a few more bits: they must stay
 * well below 2^53.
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
 * The state of a record that a node has. `epoch`: milliseconds since 1970 at the owner's start;
 * `version` rises with each of its changes, `beat` with each sign of life. `age_ms`: how long ago
 * the owner gave that sign, summed over all nodes on the way. `report`: what it reported with it.
 */
export type SyncStamp = t.RecordOf<typeof stamp>

const wish = tuple({ node_id: t.id, epoch: counter(), since: counter() })
/**
 * A request for a record: changes after version `since` of `epoch`; `since` 0 asks for everything.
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
 * The state of the sender's own record that `alike` refers to, with the number of its functions.
 */
export type SyncSentModel = t.RecordOf<typeof sentModel>

const alikeRun = tuple({
  version: counter(),
  advertised_at: t.time(),
  first: t.natural(),
  count: t.natural(),
})
/**
 * Functions that are the same as those of the sender, but for their owner: `count` of them from
 * position `first` on, in the order of their keys. `version` and `advertised_at` are those of the
 * owner.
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
   * The version after which the changes start; 0: this is the whole record, and anything it does
   * not name does not exist.
   */
  since: counter(0),
  /**
   * On every piece of a whole record too large for one frame: the version of the whole. Each piece
   * continues the previous one.
   */
  whole: t.omittable(counter()),
  /** Only for a node that asked with a `model`. */
  alike: t.omittable(t.list(alikeRun)),
}
const headRecord = t.record(head)
const wireState = t.record({ ...head, entries: versionedEntries, removals: versionedKeys })

/** The state of a record, or what changed in it since a version, or a piece of that. */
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
  /** The sender has these states of these records. */
  have: t.record({ kind: t.literal('have'), items: t.list(stamp) }),
  /**
   * The sender lacks these. With `model`, the answer need not repeat what the receiver's own record
   * has too.
   */
  want: t.record({ kind: t.literal('want'), owners: t.list(wish), model: t.omittable(heldModel) }),
  state: t.record({
    kind: t.literal('state'),
    owners: t.list(state),
    model: t.omittable(sentModel),
  }),
  /**
   * Hash over all stamps without their beats; `overdue`: records whose owners have been silent for
   * too long at the sender.
   */
  digest: t.record({
    kind: t.literal('digest'),
    hash: t.text(),
    count: t.natural(0),
    overdue: t.list(stamp),
  }),
  /** The digests differ: one hash for each bucket of records. */
  buckets: t.record({ kind: t.literal('buckets'), hashes: t.texts }),
  /** All stamps the sender has in these buckets, which differ. */
  items: t.record({ kind: t.literal('items'), buckets: t.list(t.natural()), items: t.list(stamp) }),
}
export type SyncMessageKind = keyof typeof kinds
export const SYNC_MESSAGE_KINDS = Object.keys(kinds) as readonly SyncMessageKind[]
export type SyncMessageOf<K extends SyncMessageKind> = t.RecordOf<(typeof kinds)[K]>
export type SyncMessage = { [K in SyncMessageKind]: SyncMessageOf<K> }[SyncMessageKind]

/** The frame as a value: what connections inside one process hand over. */
export interface SyncFrame {
  readonly role: 'fabric-sync'
  readonly payload: SyncMessage
}

/** `dropped` names list elements that could not be read and were left out. */
export type SyncDecodeResult =
  | { readonly message: SyncMessage; readonly dropped: readonly FrameError[] }
  | { readonly rejected: string }

/**
 * @param frame the parsed frame; `frameText` what it was parsed from
 * @param now Unix seconds, default of every missing time stamp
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

/** Most bytes that an entry or removal adds to a `state` frame. */
export function versionedBytes(element: VersionedEntry | VersionedRemoval): number {
  const { entry, key } = tables[element.kind]
  const body =
    'entry' in element
      ? (entry as t.RecordField<unknown>).write(element.entry)
      : (key as t.RecordField<unknown>).write(element.key)
  return textBytes(body) + VERSION_BYTES
}

/** `[9007199254740991,` and `],` around the entry. */
const VERSION_BYTES = 20

/** Depth 5 holds every list of the protocol: payload, owners, entries by kind. */
const LIST_DEPTH_MAX = 5

function countElements(value: unknown, depth: number): number {
  if (typeof value !== 'object' || value === null || depth > LIST_DEPTH_MAX) return 0
  if (Array.isArray(value)) {
    let count = value.length
    // The members of a tuple do not count as elements; owners and the lists inside them do.
    if (depth <= 2)
      for (const element of value)
        if (!Array.isArray(element)) count += countElements(element, depth + 1)
    return count
  }
  let count = 0
  for (const member of Object.values(value)) count += countElements(member, depth + 1)
  return count
}

/** Bytes of a text in UTF-8, the encoding of every frame. */
export function textBytes(text: string): number {
  let bytes = text.length
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i)
    if (code < 0x80) continue
    // The halves of a pair count two each: together the four bytes of their character.
    bytes += code < 0x800 || (code >= 0xd800 && code < 0xe000) ? 1 : 2
  }
  return bytes
}
