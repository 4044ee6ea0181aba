/**
 * What the dashboard lists of each cache. It imports nothing: the page in the browser has it too.
 */

/** Rates are those of the last minute. */
export const CACHE_COLUMNS = {
  hit_percent: 'Of the reads, those that found a value; null where nobody reads',
  reads_per_second: 'Reads a second',
  entries: 'Entries in memory',
  used_bytes: 'Memory that entries take',
  limit_bytes: 'Memory that they may take',
  evictions_per_second: 'Entries that left because others needed their room, a second',
  loads_per_second: 'Values that the node loaded because no cache had them, a second',
}
/** Null: not known yet, or a node that reports none. */
export type CacheNumbers = Readonly<Record<keyof typeof CACHE_COLUMNS, number | null>>
