/** Rows that say the same are one row with a count. */

export interface Alike<T> {
  readonly latest: T
  /** `latest` among them. */
  readonly all: readonly T[]
}

/**
 * In the order of their first ones.
 * @param rows the latest first
 */
export function alike<T>(rows: readonly T[], sayingOf: (row: T) => string): readonly Alike<T>[] {
  return [...Map.groupBy(rows, sayingOf).values()].flatMap((all) => {
    const [latest] = all
    return latest === undefined ? [] : [{ latest, all }]
  })
}

/**
 * A text without what differs between those that say the same: counts, times, and the names in it.
 */
export function gist(text: string, names: readonly string[] = []): string {
  return names
    .reduce((rest, name) => (name === '' ? rest : rest.replaceAll(name, '…')), text)
    .replace(/\d[\d.,:]*/g, '#')
}
