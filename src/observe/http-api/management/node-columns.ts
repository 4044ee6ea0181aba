/**
 * Serializes the node list to JSON in columnar form. From one second to the next, only the metrics
 * of a few nodes change, and names do not. So only changed columns are serialized again, and
 * requests within the same second get the cached text.
 */
import { type NodeRow, nodeRow } from '../../../core/wire/index.ts'

/**
 * Serializes the node list.
 * @param rows The nodes. Pass the same array for as long as nothing has changed.
 * @returns A JSON object with one array per field name.
 */
export type NodeColumnsText = (rows: readonly NodeRow[]) => Buffer

interface Column {
  readonly name: keyof NodeRow
  values: readonly unknown[]
  text: Buffer
}

export function createNodeColumns(): NodeColumnsText {
  const columns: readonly Column[] = (Object.keys(nodeRow.properties) as (keyof NodeRow)[]).map(
    (name, at) => ({
      name,
      values: [],
      text: Buffer.from(`${at === 0 ? '{' : ','}"${name}":[]`),
    }),
  )
  let written: readonly NodeRow[] | undefined
  let whole = Buffer.alloc(0)

  return (rows) => {
    if (rows === written) return whole
    for (const column of columns) {
      const { name } = column
      if (isSame(rows, column)) continue
      column.values = valuesOf(rows, name)
      column.text = Buffer.from(
        `${column === columns[0] ? '{' : ','}"${name}":${JSON.stringify(column.values)}`,
      )
    }
    whole = Buffer.concat([...columns.map(({ text }) => text), END])
    written = rows
    return whole
  }
}

const END = Buffer.from('}')

// This function and the next use plain loops because they run over thousands of rows for each
// column.

function isSame(rows: readonly NodeRow[], { name, values }: Column): boolean {
  if (rows.length !== values.length) return false
  let at = 0
  for (const row of rows) if (row[name] !== values[at++]) return false
  return true
}

function valuesOf(rows: readonly NodeRow[], name: keyof NodeRow): readonly unknown[] {
  const values: unknown[] = []
  for (const row of rows) values.push(row[name])
  return values
}
