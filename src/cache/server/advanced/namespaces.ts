/**
 * Bulk operations on the entries of a namespace. They apply to the entries that this node holds,
 * selected by a pattern and by conditions.
 */
import { type Before, type Env, heapPop, heapPush } from '../../../core/base/index.ts'
import { parseJson, RawJson, sliceAt } from '../../../core/wire/index.ts'
import { type CacheOptions, keptValue, type NamespaceOperation } from '../../wire/index.ts'
import type { Copies } from '../copies/copies.ts'
import { CacheInputError } from '../errors.ts'
import { cacheKeyOf, keyText } from '../keys.ts'
import { type Levels, NO_METADATA } from '../levels.ts'
import { loadedValue } from '../loading/freshness.ts'
import { compileCondition } from '../requests/conditions.ts'
import { type HeldEntry, heldEntries } from '../requests/listing.ts'
import { elementsOf, kindOf } from './json-parts.ts'

export interface NamespaceDeps {
  readonly env: Pick<Env, 'clock' | 'timers'>
  readonly copies: Copies
  readonly levels: Levels
}

export interface NamespaceResult {
  readonly success: true
  readonly keys: readonly string[]
  readonly count: number
  readonly cleared_count: number
  readonly error_message: null
  readonly [more: string]: unknown
}

interface OperationContext extends NamespaceDeps {
  readonly operation: NamespaceOperation
  readonly options: CacheOptions
  /** Returns the entries that match the pattern and the conditions, in no particular order. */
  selected(): Promise<HeldEntry[]>
}

const SCANNED = 1_000
const TOP = 10
/**
 * The maximum total size of the values in one backup reply. A connection carries messages of at
 * most 20 MiB.
 */
const BACKUP_CHARACTERS_MAX = 4 * 2 ** 20

const OPERATIONS: ReadonlyMap<
  string,
  (run: OperationContext) => Promise<Partial<NamespaceResult>>
> = new Map([
  ['clear', clear],
  ['list', (run) => list(run, Number.POSITIVE_INFINITY)],
  ['list_keys', (run) => list(run, Number.POSITIVE_INFINITY)],
  ['scan', (run) => list(run, SCANNED)],
  ['count', async ({ selected }) => ({ count: (await selected()).length })],
  ['top', top],
  ['statistics', statistics],
  ['backup', backup],
  ['restore', restore],
])
export const NAMESPACE_OPERATIONS: readonly string[] = [...OPERATIONS.keys()]

/** The entry fields that conditions can refer to, as in `{"ttl_remaining":{"$lt":60}}`. */
const MEMBERS: readonly (keyof HeldEntry)[] = [
  'access_count',
  'size_bytes',
  'age_seconds',
  'ttl_remaining',
]

/** Runs a namespace operation. Rejects with `CacheInputError` if the operation is invalid. */
export async function runOnNamespace(
  deps: NamespaceDeps,
  operation: NamespaceOperation,
  options: CacheOptions,
): Promise<NamespaceResult> {
  const { conditions, namespace, operation_type: type, pattern } = operation
  const run = OPERATIONS.get(type)
  if (run === undefined) throw new CacheInputError(`Unsupported namespace operation: ${type}`)
  const isMeant = compileCondition(conditions.parse() as object, 'entries', MEMBERS)
  const selected = async () =>
    (await heldEntries(deps.env, deps.copies, namespace, pattern)).filter(isMeant)
  const result = await run({ ...deps, operation, options, selected })
  return { success: true, keys: [], count: 0, cleared_count: 0, error_message: null, ...result }
}

const byKey: Before<HeldEntry> = (a, b) => a.key < b.key
const byReads: Before<HeldEntry> = (a, b) =>
  a.access_count > b.access_count || (a.access_count === b.access_count && byKey(a, b))

/**
 * Returns the first `max` entries in the given order. It uses a heap, because sorting all entries
 * would block the node.
 */
function firstOf(
  entries: readonly HeldEntry[],
  max: number,
  before: Before<HeldEntry>,
): HeldEntry[] {
  if (entries.length <= max) return entries.toSorted((a, b) => (before(a, b) ? -1 : 1))
  const after: Before<HeldEntry> = (a, b) => before(b, a)
  const first: HeldEntry[] = []
  for (const entry of entries) {
    const [last] = first
    if (first.length < max) heapPush(first, entry, after)
    else if (last !== undefined && before(entry, last)) {
      heapPop(first, after)
      heapPush(first, entry, after)
    }
  }
  return first.sort((a, b) => (before(a, b) ? -1 : 1))
}

/**
 * Returns one page of a long list. `data` contains the cursor returned with the previous page, or
 * an offset.
 */
function pageOf(
  entries: readonly HeldEntry[],
  { data, max_entries: max }: NamespaceOperation,
  maxDefault: number,
) {
  const { cursor, offset } = (kindOf(data.text) === 'an object' ? data.parse() : {}) as {
    cursor?: unknown
    offset?: unknown
  }
  const left = typeof cursor === 'string' ? entries.filter(({ key }) => key > cursor) : entries
  const from = Math.max(0, Number(offset) || 0)
  const page = firstOf(left, from + Math.max(1, max ?? maxDefault), byKey).slice(from)
  return { page, cursor: from + page.length < left.length ? page.at(-1)?.key : null }
}

async function list(run: OperationContext, maxDefault: number): Promise<Partial<NamespaceResult>> {
  const { cursor, page } = pageOf(await run.selected(), run.operation, maxDefault)
  const keys = page.map(({ key }) => key)
  const details = run.operation.include_detailed_breakdown ? { entries: page } : {}
  return { keys, count: page.length, cursor, ...details }
}

async function clear(run: OperationContext): Promise<Partial<NamespaceResult>> {
  const { copies, levels, operation, options, selected } = run
  const { conditions, dry_run: isRehearsal, max_entries: max, namespace, pattern } = operation
  if (namespace === '')
    throw new CacheInputError('clear needs a namespace; invalidate * removes everything')
  const entries = await selected()
  const keys = (max === null ? entries : firstOf(entries, max, byKey)).map(({ key }) => key)
  if (isRehearsal) return { keys, count: keys.length }
  // Clearing a whole namespace uses invalidation, which also removes the entries that only other
  // nodes hold.
  if (pattern === '*' && max === null && conditions.text === '{}')
    await levels.invalidate(`${namespace}:*`, options)
  else {
    for (const text of keys) {
      const copy = copies.peek(text)
      if (copy !== undefined) await levels.delete(copy.key, options)
    }
  }
  return { count: keys.length, cleared_count: keys.length }
}

/** Lists the most frequently read entries. */
async function top({ operation, selected }: OperationContext): Promise<Partial<NamespaceResult>> {
  const entries = firstOf(await selected(), operation.max_entries ?? TOP, byReads)
  return { keys: entries.map(({ key }) => key), count: entries.length, entries }
}

async function statistics({ selected }: OperationContext): Promise<Partial<NamespaceResult>> {
  const entries = await selected()
  const sum = (of: (entry: HeldEntry) => number) =>
    entries.reduce((total, entry) => total + of(entry), 0)
  return {
    count: entries.length,
    statistics: {
      size_bytes: sum(({ size_bytes }) => size_bytes),
      access_count: sum(({ access_count }) => access_count),
      never_read: sum(({ access_count }) => Number(access_count === 0)),
      expiring: sum(({ ttl_remaining }) => Number(ttl_remaining !== null)),
    },
  }
}

async function backup({
  copies,
  operation,
  selected,
}: OperationContext): Promise<Partial<NamespaceResult>> {
  if (operation.backup_format !== 'json' || operation.compression)
    throw new CacheInputError('a backup is JSON without compression')
  const { cursor, page } = pageOf(await selected(), operation, SCANNED)
  let characters = 0
  const fitting = page.filter(({ size_bytes }, index) => {
    characters += size_bytes
    return index === 0 || characters <= BACKUP_CHARACTERS_MAX
  })
  const entries = fitting.flatMap(({ key: text, ttl_remaining: ttl_seconds }) => {
    const copy = copies.peek(text)
    return copy && loadedValue(copy) ? [{ key: copy.key, value: copy.value, ttl_seconds }] : []
  })
  return {
    count: entries.length,
    data: { entries },
    cursor: fitting.length < page.length ? fitting.at(-1)?.key : cursor,
  }
}

interface BackedUp {
  readonly key: {
    readonly namespace: string
    readonly identifier: string
    readonly version?: string
    readonly tags?: readonly string[]
  }
  readonly ttl_seconds?: number | null
}

async function restore(run: OperationContext): Promise<Partial<NamespaceResult>> {
  const { copies, levels, operation, options } = run
  const { data, dry_run: isRehearsal, merge_strategy: strategy, namespace } = operation
  if (strategy !== 'overwrite' && strategy !== 'keep_existing') {
    throw new CacheInputError(`merge_strategy is overwrite or keep_existing, not ${strategy}`)
  }
  const listed = sliceAt(data.text, ['entries'])
  if (listed === undefined || kindOf(listed) !== 'an array')
    throw new CacheInputError('restore needs data.entries, as a backup has them')
  const keys: string[] = []
  for (const text of elementsOf(listed)) {
    const { key: given, ttl_seconds: ttl = null } = parseJson(text) as BackedUp
    const key = cacheKeyOf(namespace === '' ? given : { ...given, namespace })
    const value = sliceAt(text, ['value'])
    if (value === undefined || value === 'null')
      throw new CacheInputError(`the backup has no value for ${keyText(key)}`)
    const name = keyText(key)
    const present = copies.peek(name)
    if (strategy === 'keep_existing' && present !== undefined && loadedValue(present) !== undefined)
      continue
    keys.push(name)
    if (!isRehearsal)
      await levels.write(
        key,
        keptValue(new RawJson(value), 'value'),
        { ...NO_METADATA, ttl_seconds: ttl },
        options,
      )
  }
  return { keys, count: keys.length }
}
