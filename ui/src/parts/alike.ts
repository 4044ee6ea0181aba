/** Groups rows that say the same thing, so that they can be shown as one row with a count. */

export interface Alike<T> {
  readonly latest: T
  /** All rows in the group, including `latest`. */
  readonly all: readonly T[]
}

/**
 * Groups the rows by the key that `sayingOf` returns. The groups are ordered by their first row.
 *
 * @param rows The rows, newest first.
 */
export function alike<T>(rows: readonly T[], sayingOf: (row: T) => string): readonly Alike<T>[] {
  return [...Map.groupBy(rows, sayingOf).values()].flatMap((all) => {
    const [latest] = all
    return latest === undefined ? [] : [{ latest, all }]
  })
}

/**
 * Normalises a text for grouping by masking the parts that vary between similar messages: counts,
 * times and the given names.
 */
export function gist(text: string, names: readonly string[] = []): string {
  return names
    .reduce((rest, name) => (name === '' ? rest : rest.replaceAll(name, '…')), text)
    .replace(/\d[\d.,:]*/g, '#')
}
