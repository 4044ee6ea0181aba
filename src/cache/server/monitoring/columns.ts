/**
 * The columns that the dashboard shows for each cache. This file imports nothing, because the
 * browser loads it too.
 */

/** The description of each column. Rates are measured over the last minute. */
export const CACHE_COLUMNS = {
  hit_percent: 'Of the reads, those that found a value; null where nobody reads',
  reads_per_second: 'Reads a second',
  entries: 'Entries in memory',
  used_bytes: 'Memory that entries take',
  limit_bytes: 'Memory that they may take',
  evictions_per_second: 'Entries that left because others needed their room, a second',
  loads_per_second: 'Values that the node loaded because no cache had them, a second',
}
/**
 * The value of each column. A value is null if it is not known yet or the node does not report it.
 */
export type CacheNumbers = Readonly<Record<keyof typeof CACHE_COLUMNS, number | null>>
