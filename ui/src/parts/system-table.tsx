/**
 * Renders a system's page: its problems, its tables, explanations for their rows, and its charts.
 * All of these are declared in the system's definition.
 */
import type { ComponentChildren } from 'preact'
import type { Problem } from '../../../src/core/wire/monitoring/management.ts'
import type {
  SystemPage,
  SystemRow,
  SystemTable,
} from '../../../src/core/wire/monitoring/management-systems.ts'
import { link } from '../address.ts'
import { canActOn } from '../data/actions.ts'
import { useSystemList } from '../data/answer.ts'
import { isWell, nameOf, nodeOf, problems } from '../data/fabric.ts'
import { capitalized, compareNames, counted, named, plainNumber, visible, whole } from '../words.ts'
import { Actions } from './actions.tsx'
import { Asked } from './asked.tsx'
import { Charts } from './charts.tsx'
import { type Column, columnOf } from './columns.ts'
import { Explain } from './explain.tsx'
import { isFound } from './filter.tsx'
import { Glyph, StatusGlyph } from './glyph.tsx'
import { hasPage, Name, plainly, Sentence } from './links.tsx'
import { ProblemList } from './problem.tsx'

const EVERY_MS = 5_000
/** The maximum number of rows to show. Other rows can be found with the filter. */
const ROWS_MAX = 200
const MARKS = ['critical', 'warning', 'info', 'ok'] as const
const WORDS = {
  critical: 'critical',
  warning: 'needs attention',
  info: 'for information',
  ok: 'as it should be',
} as const
/** Cells with up to this many characters are never wrapped. */
const WHOLE_MAX = 22
/** The number of columns that stay visible on a phone (`FEW`) and on a narrow screen (`SOME`). */
const [FEW, SOME] = [2, 5]

interface SystemTablesProps {
  readonly system: SystemPage
  /**
   * A filter field to show next to the first table's title, for pages that contain more than these
   * tables.
   */
  readonly filter?: ComponentChildren
}

export function SystemTables({
  filter,
  system: { charts, codes, name, tables },
}: SystemTablesProps) {
  const own = problems.value.filter((problem) => isOf(codes, problem))
  return (
    <>
      <ProblemList problems={own} />
      {tables.map((table, at) => (
        <TableSection key={table.type} table={table} filter={at === 0 ? filter : undefined} />
      ))}
      {charts.length > 0 && (
        <Charts
          scope={`system:${name}`}
          metrics={charts.map(({ metric }) => metric)}
          marked={own}
        />
      )}
    </>
  )
}

/** Returns whether a problem, or one of its consequences, has one of the codes. */
function isOf(codes: readonly string[], { code, consequences }: Problem): boolean {
  return codes.includes(code) || consequences.some((one) => codes.includes(one.code))
}

interface TableSectionProps {
  readonly table: SystemTable
  /** A filter field to show next to the title. */
  readonly filter: ComponentChildren
}

function TableSection({ filter, table }: TableSectionProps) {
  const { explain, none, row: what, title, type } = table
  const state = useSystemList(type, EVERY_MS)
  return (
    <section>
      <Asked state={state.value}>
        {(rows) => {
          const shown = rows
            .filter((row) => isFound(row.name, row.cluster_id, ...Object.values(row).map(String)))
            .sort(worstFirst)
          const urgent = countOf(
            rows.filter(({ mark }) => mark === 'critical' || mark === 'warning'),
            what,
          )
          return (
            <>
              <div class="head">
                <h2>{title}</h2>
                {filter}
                {rows.length > 0 && <span class="faint">{counted(countOf(rows, what), what)}</span>}
                {urgent > 0 && (
                  <span class="warn">{`${whole(urgent)} ${urgent === 1 ? 'needs' : 'need'} attention`}</span>
                )}
              </div>
              {rows.length === 0 && <p class="nothing">{visible(none)}</p>}
              {rows.length > 0 && shown.length === 0 && (
                <p class="nothing">{`No ${what} matches the filter.`}</p>
              )}
              {shown.length > 0 && (
                <Rows
                  table={table}
                  rows={shown.slice(0, ROWS_MAX)}
                  hasClusters={hasSeveral(rows)}
                />
              )}
              {shown.length > ROWS_MAX && (
                <p class="faint">{`${whole(shown.length - ROWS_MAX)} more: the filter finds them.`}</p>
              )}
            </>
          )
        }}
      </Asked>
      {explain !== null && <Explain {...explain} />}
    </section>
  )
}

/**
 * Counts the items in a table. Clusters are counted by name, because every node has a row for each
 * cluster that it knows.
 */
function countOf(rows: readonly SystemRow[], what: string): number {
  return what === 'cluster' ? new Set(rows.map(({ name }) => name)).size : rows.length
}

function worstFirst(a: SystemRow, b: SystemRow): number {
  return (
    MARKS.indexOf(a.mark ?? 'ok') - MARKS.indexOf(b.mark ?? 'ok') || compareNames(a.name, b.name)
  )
}

function hasSeveral(rows: readonly SystemRow[]): boolean {
  return rows.some(({ cluster_id: id }) => id !== rows[0]?.cluster_id)
}

interface RowsProps {
  readonly table: SystemTable
  readonly rows: readonly SystemRow[]
  readonly hasClusters: boolean
}

interface ShownColumn extends Column {
  readonly name: string
  readonly about: string
  readonly isNumber: boolean
  /** The CSS classes of the column's heading and cells. */
  readonly style: string
}

/** Returns all columns except `name`. */
function columnsOf({ columns }: SystemTable, rows: readonly SystemRow[]): readonly ShownColumn[] {
  return Object.entries(columns)
    .filter(([name]) => name !== 'name')
    .map(([name, about], at) => {
      const column = columnOf(name)
      const isNumber =
        !column.isTime &&
        (column.write !== undefined || rows.some((row) => typeof row[name] === 'number'))
      const style = widthOf(name, isNumber, column.isTime) + priorityOf(at + 1)
      return { ...column, name, about, isNumber, style }
    })
}

function Rows({ hasClusters, rows, table }: RowsProps) {
  const { columns, explain, row: what } = table
  const isNamed = 'name' in columns
  const subject = explain?.subject ?? what
  const shown = columnsOf(table, rows)
  // Resources that have their own page offer their actions there instead.
  const hasActions = isNamed && !hasPage(subject) && canActOn(subject)
  const common = {
    table,
    columns: shown,
    hasClusters,
    hasMarks: rows.some(({ mark }) => mark !== undefined),
    actionsOn: hasActions ? subject : undefined,
  }
  return (
    <table class="system">
      <thead>
        <tr>
          <th class="w-name">{isNamed ? capitalized(subject) : 'Node'}</th>
          {hasClusters && (
            <th class="w-short p2">{subject === 'cluster' ? 'Seen from' : 'Cluster'}</th>
          )}
          {shown.map(({ about, heading, name, style }) => (
            <th key={name} class={style} title={visible(about)}>
              {heading}
            </th>
          ))}
          {hasActions && (
            <th>
              <span class="unseen">What you can do</span>
            </th>
          )}
        </tr>
      </thead>
      <tbody>
        {rows.map((row) => (
          <Row key={`${row.name} ${row.node_id} ${row.id}`} row={row} {...common} />
        ))}
      </tbody>
    </table>
  )
}

interface RowProps {
  readonly row: SystemRow
  readonly table: SystemTable
  readonly columns: readonly ShownColumn[]
  readonly hasClusters: boolean
  readonly hasMarks: boolean
  /** The subject of the actions on this row, or undefined if there are no actions. */
  readonly actionsOn: string | undefined
}

function Row({ actionsOn: subject, columns, hasClusters, hasMarks, row, table }: RowProps) {
  const isNamed = 'name' in table.columns
  return (
    <tr class="go">
      <td>
        {hasMarks && <Mark row={row} />}
        {isNamed ? (
          <RowName name={row.name} explain={table.explain} />
        ) : (
          <Name kind="node" id={row.node_id}>
            {row.name}
          </Name>
        )}
        {/* Show the node too, because several nodes can have an item with the same name. */}
        {isNamed && <div class="below">{named(nameOf(row.node_id))}</div>}
      </td>
      {hasClusters && (
        <td class="p2">
          <bdi>{named(row.cluster_id)}</bdi>
        </td>
      )}
      {columns.map(({ isNumber, name, style, write }) => {
        const value = contentOf(row, name, hasMarks)
        return (
          <td key={name} class={`${style}${isNumber ? '' : wrapOf(value)}`}>
            {write !== undefined && (value === null || typeof value === 'number') ? (
              write(value)
            ) : (
              <Value value={value} />
            )}
          </td>
        )
      })}
      {subject !== undefined && (
        <td>
          <Actions
            subject={subject}
            id={`${row.cluster_id}/${row.name}`}
            name={row.name}
            thing={row}
            isQuiet
          />
        </td>
      )}
    </tr>
  )
}

/**
 * Shows a row's name. If the table supports explanations, the name links to the row's explanation.
 */
function RowName({ explain, name }: Pick<SystemTable, 'explain'> & Pick<SystemRow, 'name'>) {
  if (explain === null) return <bdi>{named(name)}</bdi>
  return (
    <a href={link(null, { [explain.subject]: name })}>
      <bdi>{named(name)}</bdi>
    </a>
  )
}

/** Returns the CSS class for a column's width. */
function widthOf(name: string, isNumber: boolean, isTime: boolean): string {
  if (isNumber) return 'num w-number'
  if (isTime) return 'w-time'
  return name === 'state' ? 'w-state' : ''
}

/**
 * Returns the CSS class that hides a column on screens that are too narrow for it.
 *
 * @param at The column's zero-based position.
 */
function priorityOf(at: number): string {
  if (at < FEW) return ''
  return at < SOME ? ' p2' : ' p3'
}

function contentOf(row: SystemRow, column: string, hasMarks: boolean): unknown {
  if (column === 'node') return row.node ?? row.node_id
  if (column === 'state' && hasMarks && isOfGoneNode(row)) return 'its node is gone'
  return row[column]
}

/**
 * Returns the CSS class for wrapping a cell. Short values, such as names and addresses, are not
 * wrapped. Longer ones wrap between words, or anywhere if they contain a very long word.
 */
function wrapOf(value: unknown): string {
  const text = Array.isArray(value) ? value.join(', ') : value
  if (typeof text !== 'string' || plainly(text).length <= WHOLE_MAX) return ''
  return /\S{40}/.test(text) ? ' wrap' : ' wrap words'
}

/**
 * Returns whether the row belongs to a node that is down. The state in such a row is only what
 * other nodes know about it.
 */
function isOfGoneNode({ mark, node_id: id }: SystemRow): boolean {
  return mark === undefined && nodeOf(id)?.value.status === 'unavailable'
}

/**
 * Shows a row's status icon. A row without a status of its own shows its node's status if the node
 * is unhealthy, and "not known" otherwise.
 */
function Mark({ row: { mark, node_id: id } }: { readonly row: SystemRow }) {
  if (mark !== undefined) return <Glyph mark={mark} word={WORDS[mark]} />
  const status = nodeOf(id)?.value.status ?? 'healthy'
  return isWell(status) ? <Glyph mark="info" word="not known" /> : <StatusGlyph status={status} />
}

function Value({ value }: { readonly value: unknown }): ComponentChildren {
  if (value === null || value === undefined || value === '') return '–'
  if (typeof value === 'number') return plainNumber(value)
  if (typeof value === 'boolean') return value ? 'yes' : 'no'
  if (typeof value === 'string') return <Sentence text={value} />
  return <Sentence text={Array.isArray(value) ? value.join(', ') || '–' : JSON.stringify(value)} />
}
