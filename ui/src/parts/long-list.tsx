/**
 * A virtualised list that renders only the visible rows. All rows have the same height, so a row's
 * position follows from its index.
 *
 * Scrolling creates hundreds of rows per second, so each row is a single component with few
 * elements. A row is re-rendered when a signal that its cells read changes.
 *
 * The list is a table laid out as blocks, so screen readers still get the headings and the total
 * number of rows.
 */
import { useSignal } from '@preact/signals'
import type { ComponentChildren, VNode } from 'preact'
import { useEffect, useRef } from 'preact/hooks'
import { isNarrow } from './width.ts'

/**
 * The number of extra rows rendered above and below the viewport, so that fast scrolling shows no
 * gaps.
 */
const OVERSCAN_ROWS = 12

export interface Column<T> {
  readonly title: ComponentChildren
  readonly cell: (item: T) => ComponentChildren
  /** Returns the CSS class for a highlighted cell. */
  readonly tone?: (item: T) => string
  /** The column width, in `grid-template-columns` syntax. */
  readonly width: string
  readonly isNumber?: boolean
  /** Columns with priority 2 are hidden on phones, and those with priority 3 on tablets too. */
  readonly priority?: 1 | 2 | 3
}

/** A row that begins a group. */
export interface Heading {
  readonly heading: string
  readonly about: string
}

interface LongListProps<T extends object> {
  readonly label: string
  readonly items: readonly (T | Heading)[]
  readonly columns: readonly Column<T>[]
  readonly keyOf: (item: T) => string
  readonly hrefOf: (item: T) => string
  /** Returns the content that is shown below the first column on a phone. */
  readonly below?: (item: T) => ComponentChildren
}

export function LongList<T extends object>({
  below,
  columns,
  hrefOf,
  items,
  keyOf,
  label,
}: LongListProps<T>) {
  const list = useRef<HTMLTableSectionElement>(null)
  const shown = useSignal<readonly [number, number]>([0, 60])
  const rowHeight = useSignal(28)
  const drawn = useRef<{
    readonly items: unknown
    readonly height: number
    readonly rows: ReadonlyMap<T | Heading, VNode>
  }>(undefined)

  useEffect(() => {
    const look = (): void => {
      const { current } = list
      if (current === null) return
      const height = rowHeight.peek()
      const above = Math.max(0, -current.getBoundingClientRect().top)
      const first = Math.max(0, Math.floor(above / height) - OVERSCAN_ROWS)
      const last = Math.ceil((above + innerHeight) / height) + OVERSCAN_ROWS
      const [from, to] = shown.peek()
      // Do not re-render if the range has only moved by a few rows.
      if (Math.abs(first - from) >= OVERSCAN_ROWS / 2 || Math.abs(last - to) >= OVERSCAN_ROWS / 2)
        shown.value = [first, last]
    }
    const measure = (): void => {
      if (list.current !== null)
        rowHeight.value =
          Number.parseFloat(getComputedStyle(list.current).getPropertyValue('--row')) || 28
      look()
    }
    measure()
    addEventListener('scroll', look, { passive: true })
    addEventListener('resize', measure)
    return () => {
      removeEventListener('scroll', look)
      removeEventListener('resize', measure)
    }
  }, [])

  const [from, to] = shown.value
  const height = rowHeight.value
  const template = (priorityMax: number): string =>
    columns
      .filter(({ priority = 1 }) => priority <= priorityMax)
      .map(({ width }, i) => (priorityMax === 1 && i === 0 ? 'minmax(0, 1fr)' : width))
      .join(' ')
  // Rendered rows are reused, so that only new rows are diffed while scrolling.
  const before =
    drawn.current?.items === items && drawn.current.height === height
      ? drawn.current.rows
      : undefined
  const rows = new Map(
    items.slice(from, to).map((item, i) => [item, before?.get(item) ?? draw(item, from + i)]),
  )
  drawn.current = { items, height, rows }

  function draw(item: T | Heading, at: number): VNode {
    const top = `${at * height}px`
    if (!isHeading(item))
      return (
        <Row
          key={keyOf(item)}
          item={item}
          at={at}
          top={top}
          columns={columns}
          hrefOf={hrefOf}
          below={below}
        />
      )
    return (
      <tr key={`heading ${item.heading}`} class="row group" aria-rowindex={at + 2} style={{ top }}>
        <th colSpan={columns.length} scope="rowgroup">
          {item.heading} <span class="quiet">{item.about}</span>
        </th>
      </tr>
    )
  }

  return (
    <table
      class="long"
      aria-label={label}
      aria-rowcount={items.length + 1}
      style={{
        '--columns': template(3),
        '--columns-medium': template(2),
        '--columns-narrow': template(1),
      }}
    >
      <thead>
        <tr class="row">
          {columns.map((column, i) => (
            <th key={i} class={classOf(column)}>
              {column.title}
            </th>
          ))}
        </tr>
      </thead>
      <tbody ref={list} style={{ height: `${items.length * height}px` }}>
        {[...rows.values()]}
      </tbody>
    </table>
  )
}

interface RowProps<T extends object> extends Pick<LongListProps<T>, 'columns' | 'hrefOf'> {
  readonly below: LongListProps<T>['below'] | undefined
  readonly item: T
  /** The row's zero-based index. */
  readonly at: number
  /** The row's vertical position, as a CSS length. */
  readonly top: string
}

function Row<T extends object>({ at, below, columns, hrefOf, item, top }: RowProps<T>) {
  return (
    <tr class="row go" aria-rowindex={at + 2} style={{ top }}>
      {columns.map((column, i) => (
        <td key={i} class={`${classOf(column)} ${column.tone?.(item) ?? ''}`}>
          {i === 0 ? <a href={hrefOf(item)}>{column.cell(item)}</a> : column.cell(item)}
          {i === 0 && below !== undefined && isNarrow.value && (
            <div class="below">{below(item)}</div>
          )}
        </td>
      ))}
    </tr>
  )
}

function classOf<T>({ isNumber, priority = 1 }: Column<T>): string {
  return `${isNumber ? 'num' : 'text'} p${priority}`
}

function isHeading(item: object): item is Heading {
  return 'heading' in item
}
