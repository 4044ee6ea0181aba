/** The tables that systems declare for operators, as tools read them under `/mgmt/v1`. */
import { flag, list, mapOf, nullable, type ReadOnly, record, text } from './monitoring-fields.ts'

/**
 * The members that every row of a system's table has, in addition to the columns that the system
 * declares.
 */
export interface SystemRow {
  readonly node_id: string
  /** The row's own name if it has one, and otherwise the node's name. */
  readonly name: string
  readonly cluster_id: string
  /** Rows with the same id are treated as one row, whichever nodes report them. */
  readonly id?: string
  /** Whether the row needs an operator's attention. */
  readonly mark?: 'ok' | 'info' | 'warning' | 'critical'
  readonly [column: string]: unknown
}

const systemTable = record({
  /** The value to pass as `/catalog?type=`. */
  type: text,
  title: text,
  /** The singular noun for what one row represents. */
  row: text,
  /**
   * The columns with their descriptions, most important first. Units are part of the names, as in
   * `used_bytes` and `reads_per_second`.
   */
  columns: mapOf(text),
  /** The text shown in place of an empty table. */
  none: text,
  /** How to get an explanation for a row, or null if the table's rows have none. */
  explain: nullable(
    record({
      /** The KIND to use in `/routes/resolve?KIND=`. */
      kind: text,
      /** The kind of thing that the name to be explained refers to. */
      subject: text,
      question: text,
      /** An example of a name that can be explained. */
      example: text,
    }),
  ),
})
export type SystemTable = ReadOnly<typeof systemTable>

/**
 * The dashboard page of a system, with the tables, charts and explanations that the system's
 * definition declares.
 */
export const systemPage = record({
  name: text,
  /** The path of the page, relative to `/ui/`. */
  path: text,
  title: text,
  about: text,
  /** Whether any known node runs the system. */
  in_use: flag,
  /** Advice on how to enable the system, for when no node runs it. */
  where_none: text,
  /** The codes of the problems that the system can report. */
  codes: list(text),
  tables: list(systemTable),
  /**
   * The charts of the page. Their data comes from `/metrics/timeline?scope=system:NAME&metric=`.
   */
  charts: list(record({ metric: text, title: text })),
})
export type SystemPage = ReadOnly<typeof systemPage>
