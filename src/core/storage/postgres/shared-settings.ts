/**
 * The shared settings of a cluster. Each read is one statement, so its values and its revision come
 * from one snapshot. The functions that write are in functions/coordination.ts.
 */
import type { Epochs } from './epochs.ts'
import type { Query } from './query.ts'
import { type Statement, statement } from './statement.ts'

interface Setting {
  readonly key: string
  /** JSON text. */
  readonly value: string
  readonly revision: number
}

/** A null value is a deletion. */
type SettingChange = Omit<Setting, 'value'> & { readonly value: string | null }
type Condition = Omit<Setting, 'value'>

interface SettingsWrite {
  /**
   * The id of the write. Repeating a recent id changes nothing, and returns the original result.
   */
  readonly id: string
  readonly expected: readonly Condition[]
  readonly writes: readonly Omit<SettingChange, 'revision'>[]
}

type WriteOutcome =
  { readonly revision: number } | { readonly refused: Condition } | { readonly full: true }

interface Page<Item> {
  readonly items: readonly Item[]
  readonly isLast: boolean
  /** The revision of the cluster when the page was read. */
  readonly revision: number
  /** All changes after this revision are kept. */
  readonly keptAfter: number
  /** For changes: whether the revision that they follow was lost in a restore of the database. */
  readonly isLost?: boolean
}

interface PageQuestion<Position> {
  readonly cluster: string
  readonly prefix: string
  readonly after: Position
  readonly characters: number
}

type PageRow = Omit<Page<unknown>, 'items'> & { readonly items: string }
type Group = { name: string; keys: number; characters: number; changed: number }

/** These limits equal those of a Raft group. Sizes are in characters. */
const SIZE_MAX = 64 * 1024 * 1024
const CHANGES_MAX = 10_000
const CHANGES_SIZE_MAX = 32 * 1024 * 1024
const REVISION_JUMP = 1e12
/** The overhead added to the size of each item, which limits the number of items in a page. */
const ITEM_SIZE = 100

/** Completes a query `found` whose rows have a position, and the size of the rows before them. */
const asPage = (isLost = 'false') => `
  SELECT revision, kept_after AS "keptAfter", ${isLost} AS "isLost",
         NOT EXISTS (SELECT FROM found WHERE size_before > @characters::bigint) AS "isLast",
         (SELECT coalesce(json_agg(json_build_object('key', key, 'value', value, 'revision', revision)
                                   ORDER BY position), '[]')::text
          FROM found WHERE size_before <= @characters) AS items
  FROM mpreg.coordination WHERE cluster = @cluster`

/** `after` is the last key of the previous page. It and the prefix are given as sort keys. */
const listSettings = statement<PageQuestion<string>, PageRow>(`
  WITH found AS (
    SELECT key, value, revision, sort_key AS position,
           sum(size + ${ITEM_SIZE}) OVER (ORDER BY sort_key) - size - ${ITEM_SIZE} AS size_before
    FROM mpreg.setting
    WHERE cluster = @cluster AND sort_key > decode(@after, 'hex')
      AND sort_key BETWEEN decode(@prefix, 'hex') AND decode(@prefix || repeat('f', 4096), 'hex')
    ORDER BY sort_key LIMIT @characters::bigint / ${ITEM_SIZE} + 2
  ) ${asPage()}`)

const IS_LOST = `EXISTS (
  SELECT FROM mpreg.epoch WHERE cluster = @cluster AND lost_after < @after AND @after < lost_before)`

/** `after` is a revision. The changes of one write are never split across pages. */
const listChanges = statement<PageQuestion<number>, PageRow>(`
  WITH found AS (
    SELECT key, value, revision, ARRAY[revision, position] AS position,
           sum(size + ${ITEM_SIZE}) OVER (ORDER BY revision)
             - sum(size + ${ITEM_SIZE}) OVER (PARTITION BY revision) AS size_before
    FROM mpreg.setting_change WHERE cluster = @cluster AND revision > @after AND starts_with(key, @prefix)
  ) ${asPage(IS_LOST)}`)

const listGroups = statement<{ cluster: string; max: number }, Group>(`
  SELECT substring(key FROM '^[^/]*/?') AS name, count(*) AS keys, sum(size) AS characters,
         max(revision) AS changed
  FROM mpreg.setting WHERE cluster = @cluster GROUP BY 1 ORDER BY 3 DESC, 1 LIMIT @max`)

const getSetting = statement<{ cluster: string; sortKey: string }, Setting>(`
  SELECT key, value, revision FROM mpreg.setting
  WHERE cluster = @cluster AND sort_key = decode(@sortKey, 'hex')`)

export class SettingTable {
  readonly #query: Query
  readonly #cluster: string
  readonly #epochs: Epochs

  constructor(query: Query, cluster: string, epochs: Epochs) {
    this.#query = query
    this.#cluster = cluster
    this.#epochs = epochs
  }

  async get(key: string): Promise<Setting | undefined> {
    return (await getSetting(this.#query, { cluster: this.#cluster, sortKey: sortKey(key) }))[0]
  }

  /** Returns the settings with a prefix that follow the key `after`, up to about `characters`. */
  list(prefix: string, after: string, characters: number): Promise<Page<Setting>> {
    return this.#page(listSettings, { prefix: sortKey(prefix), after: sortKey(after), characters })
  }

  /**
   * Returns the changes after the revision `after`. Some are missing if `after` is below the page's
   * `keptAfter`.
   */
  changes(prefix: string, after: number, characters: number): Promise<Page<SettingChange>> {
    return this.#page(listChanges, { prefix, after, characters })
  }

  async write({ expected, id, writes }: SettingsWrite): Promise<WriteOutcome> {
    const sized = writes.map(({ key, value }) => ({
      key,
      value,
      size: key.length + (value?.length ?? 0),
    }))
    const limits = [SIZE_MAX, CHANGES_MAX, CHANGES_SIZE_MAX]
    const call = 'write_settings($1, $2, $3, $4, $5, $6, $7)::text'
    const values = [id, records(expected), records(sized), ...limits]
    return JSON.parse(await this.#epochs.call<string>(this.#query, call, values))
  }

  /**
   * Raises revisions and fencing tokens far above those of a backup, unless they are already
   * higher.
   */
  raise(above: number): Promise<number> {
    return this.#epochs.call(this.#query, 'raise_revision($1, $2, $3)', [above, REVISION_JUMP])
  }

  /**
   * Groups the keys by their prefix up to the first slash, and returns totals, largest group first.
   */
  groups(max: number): Promise<Group[]> {
    return listGroups(this.#query, { cluster: this.#cluster, max })
  }

  async #page<Item, Position>(
    read: Statement<PageQuestion<Position>, PageRow>,
    question: Omit<PageQuestion<Position>, 'cluster'>,
  ): Promise<Page<Item>> {
    const [row] = await read(this.#query, { ...question, cluster: this.#cluster })
    if (row === undefined) return { items: [], isLast: true, revision: 0, keptAfter: 0 }
    return { ...row, items: JSON.parse(row.items) }
  }
}

function sortKey(key: string): string {
  return Buffer.from(key, 'utf16le').swap16().toString('hex')
}

function records(items: readonly { readonly key: string }[]): string {
  return JSON.stringify(
    items.map((item, position) => ({ ...item, position, sort_key: sortKey(item.key) })),
  )
}
