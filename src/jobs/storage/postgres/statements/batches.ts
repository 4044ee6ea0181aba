/**
 * Passes the rows of a batch as one parameter for each column. Encoding and parsing arrays takes a
 * good part of a statement's time, so both kinds of column avoid most of that.
 */

/** JSON has no control characters besides white space. */
const SEPARATOR = '\u0001'

/** The parameter for a column of the type `json text`, which needs no escapes in this form. */
export function jsonTexts(texts: readonly string[]): string {
  const isClean = texts.every((text) => !text.includes(SEPARATOR))
  return (isClean ? texts : texts.map((text) => text.replaceAll(SEPARATOR, '\\u0001'))).join(
    SEPARATOR,
  )
}

/** The parameter for any other column. If all rows have the same value, it is passed only once. */
export function column<Row, Value>(
  rows: readonly Row[],
  read: (row: Row) => Value | undefined,
): (Value | null)[] {
  if (rows.length === 0) return []
  const first = read(rows[0] as Row) ?? null
  for (const row of rows)
    if ((read(row) ?? null) !== first) return rows.map((one) => read(one) ?? null)
  return [first]
}

/**
 * Returns a table for a FROM clause. Its column `place` counts the rows from 1.
 * @param columns The parameter and the type of each column, as in `{ name: '@ids text' }`. At least
 *   one parameter must have an entry for every row.
 */
export function batchOf(columns: Readonly<Record<string, string>>): string {
  const all = Object.entries(columns).map(([name, given]) => {
    const [parameter, ...words] = given.split(' ')
    const type = words.join(' ')
    if (type === 'json text')
      return { array: `string_to_array(${parameter}::text, chr(1))`, value: name }
    const array = `${parameter}::${type}[]`
    const value = `CASE WHEN cardinality(${array}) = 1 THEN (${array})[1] ELSE ${name} END AS ${name}`
    return { array, value }
  })
  return `(
      SELECT ${all.map(({ value }) => value).join(',\n        ')}, place
      FROM unnest(${all.map(({ array }) => array).join(', ')})
        WITH ORDINALITY AS given (${Object.keys(columns).join(', ')}, place))`
}
