/**
 * The table of nodes, sorted by worst status first and then by name. The reason is the last column,
 * so the rows of healthy nodes are shorter.
 */
import type { Signal } from '@preact/signals'
import { useMemo, useRef } from 'preact/hooks'
import type { NodeRow } from '../../../src/core/wire/monitoring/management.ts'
import { link, parameter } from '../address.ts'
import { BADNESS, isWell, nodes, now } from '../data/fabric.ts'
import {
  amount,
  clock,
  compareNames,
  counted,
  duration,
  megabytes,
  named,
  percent,
  whole,
} from '../words.ts'
import { StatusGlyph, TONE_OF, WORD_OF } from './glyph.tsx'
import { pageOf } from './links.tsx'
import { type Column, type Heading, LongList } from './long-list.tsx'
import { isPointed } from './still.ts'

/** Metrics older than this are shown with their age. */
const FRESH_SECONDS = 60

interface Sortable {
  readonly by: (row: NodeRow) => number | string | null
  readonly title: string
  readonly about?: string
}

/**
 * The values of the `sort=` parameter. A leading minus, as in `-failed`, sorts in descending order.
 */
const SORTS = {
  name: { title: 'Node', by: (row) => row.name },
  cluster: { title: 'Cluster', by: (row) => row.cluster_id },
  version: {
    title: 'Release',
    about: 'The release of the application, or else the version of MPREG',
    by: releaseOf,
  },
  calls: { title: 'Calls/s', by: (row) => row.calls_per_second },
  failed: { title: 'Failed %', by: (row) => row.failed_percent },
  p95: { title: 'p95 ms', about: '95 of 100 calls are faster', by: (row) => row.p95_ms },
  loop: {
    title: 'Loop ms',
    about: 'Delay of the event loop, 99th percentile',
    by: (row) => row.loop_delay_ms,
  },
  cpu: { title: 'CPU %', about: '100 is one core in use', by: (row) => row.cpu_percent },
  memory: { title: 'MB', about: 'Memory', by: (row) => row.memory_bytes },
  waiting: {
    title: 'Waiting',
    about: 'Messages that wait in its queues',
    by: (row) => row.messages_waiting,
  },
  up: { title: 'Up', by: (row) => row.started_at },
} as const satisfies Record<string, Sortable>
type Sort = keyof typeof SORTS

/**
 * The thresholds at which a metric is highlighted. It is only coloured if the node is unhealthy,
 * because the status icon is what says whether something is wrong.
 */
const BANDS: Partial<Record<Sort, readonly [warning: number, critical: number]>> = {
  failed: [1, 5],
  p95: [1_000, 5_000],
  loop: [100, 5_000],
  cpu: [90, Number.POSITIVE_INFINITY],
}

type Item = Signal<NodeRow>

interface NodeTableProps {
  readonly isWanted?: (row: NodeRow) => boolean
  /** Whether to group the nodes under a heading for each cluster. */
  readonly isGrouped?: boolean
}

export function NodeTable({ isGrouped = false, isWanted }: NodeTableProps) {
  const sort = parameter('sort') ?? ''
  // Rows keep their positions while metrics change. They are only re-sorted when the sort order,
  // the filter or the membership changes.
  const listed = nodes.value
  const places = useRef<{ readonly sort: string; readonly of: ReadonlyMap<string, number> }>(
    undefined,
  )
  const items = useMemo(() => {
    const wanted = isWanted === undefined ? listed : listed.filter((row) => isWanted(row.peek()))
    const order = orderOf(sort)
    // While the user is pointing at the page, a status change must not move any rows.
    const before = isPointed.peek() && places.current?.sort === sort ? places.current.of : undefined
    const placeOf = (row: Item): number => before?.get(row.peek().node_id) ?? listed.length
    const sorted = wanted.toSorted((a, b) =>
      before === undefined ? order(a, b) : placeOf(a) - placeOf(b) || order(a, b),
    )
    places.current = { sort, of: new Map(sorted.map((row, at) => [row.peek().node_id, at])) }
    return isGrouped ? grouped(sorted) : sorted
  }, [listed, sort, isWanted, isGrouped, isPointed.value])
  return (
    <LongList
      label="Nodes"
      items={items}
      columns={COLUMNS}
      keyOf={(row) => row.peek().node_id}
      hrefOf={(row) => pageOf('node', row.peek().node_id)}
      below={(row) => reasonOf(row.value, true)}
    />
  )
}

/**
 * Groups the rows by cluster. Clusters are ordered by their first node, so those with problems come
 * first.
 */
function grouped(rows: readonly Item[]): (Item | Heading)[] {
  return [...Map.groupBy(rows, (row) => row.peek().cluster_id)].flatMap(([cluster, members]) => {
    const unwell = members.filter((row) => !isWell(row.peek().status)).length
    const about = `${counted(members.length, 'node')}${unwell > 0 ? `, ${unwell} not healthy` : ''}`
    return [{ heading: named(cluster), about }, ...members]
  })
}

function releaseOf({ release, version }: NodeRow): string | null {
  return release ?? (version && `MPREG ${version}`)
}

function orderOf(sort: string): (a: Item, b: Item) => number {
  const isDown = sort.startsWith('-')
  const name = sort.replace(/^-/, '')
  const byName = (a: NodeRow, b: NodeRow): number =>
    compareNames(a.name, b.name) || (a.node_id < b.node_id ? -1 : 1)
  if (!Object.hasOwn(SORTS, name)) {
    return (a, b) =>
      BADNESS[b.peek().status] - BADNESS[a.peek().status] || byName(a.peek(), b.peek())
  }
  const { by } = SORTS[name as Sort]
  return (x, y) => {
    const [a, b] = [by(x.peek()), by(y.peek())]
    if (a === null && b === null) return byName(x.peek(), y.peek())
    // Unknown values sort last in both directions.
    if (a === null) return 1
    if (b === null) return -1
    const order = typeof a === 'string' ? compareNames(a, String(b)) : a - Number(b)
    return (isDown ? -order : order) || byName(x.peek(), y.peek())
  }
}

/**
 * A column heading that sorts the table. The first click sorts numbers in descending order and
 * names in ascending order, and another click reverses the order.
 */
function SortLink({ name }: { readonly name: Sort }) {
  const { title, ...more }: Sortable = SORTS[name]
  const present = parameter('sort') ?? ''
  const isText = name === 'name' || name === 'cluster' || name === 'version'
  const [first, second] = isText ? [name, `-${name}`] : [`-${name}`, name]
  const isPresent = present.replace(/^-/, '') === name
  return (
    <a href={link(null, { sort: present === first ? second : first })} title={more.about}>
      {title}
      {isPresent && (
        <>
          <span aria-hidden="true">{present.startsWith('-') ? ' ↓' : ' ↑'}</span>
          <span class="unseen">{present.startsWith('-') ? ', descending' : ', ascending'}</span>
        </>
      )}
    </a>
  )
}

function numberColumn(
  name: Sort,
  write: (row: NodeRow) => string,
  priority: 1 | 2 | 3,
  width: number,
): Column<Item> {
  const { by } = SORTS[name]
  const band = BANDS[name]
  return {
    title: <SortLink name={name} />,
    width: `${width}px`,
    isNumber: true,
    priority,
    // The last metrics of a node that is down are shown on its own page, with their timestamp.
    cell: (row) => (row.value.status === 'unavailable' ? '–' : write(row.value)),
    ...(band !== undefined && {
      tone(row) {
        const number = Number(by(row.value) ?? 0)
        const { status } = row.value
        if (number < band[0]) return ''
        if (isWell(status)) return 'strong'
        return number >= band[1] && status !== 'degraded' ? 'crit strong' : 'warn strong'
      },
    }),
  }
}

function identityOf({ name, node_id: id, status }: NodeRow) {
  return (
    <span class="node-name" title={named(id)}>
      <StatusGlyph status={status} />
      <span>
        <bdi dir="ltr">{named(name)}</bdi>
      </span>
    </span>
  )
}

function reasonOf(
  { cluster_id: cluster, last_seen: seen, reason, status }: NodeRow,
  orCluster = false,
) {
  if (isWell(status)) {
    const text = reason || (orCluster ? cluster : '')
    return text === '' ? '' : <bdi class="quiet">{named(text)}</bdi>
  }
  const isGone = status === 'unavailable'
  const why = isGone
    ? `${reason || 'gone'} since ${clock(seen, now.peek())}`
    : reason || WORD_OF[status]
  return (
    <span class={TONE_OF[status]} title={named(why)}>
      {named(why)}
    </span>
  )
}

/**
 * Shows a node's uptime, or the age of its metrics if they are stale. It is a separate component
 * because it changes every second.
 */
function Uptime({ row }: { readonly row: Item }) {
  const { observed_at: at, started_at: started, status } = row.value
  // The start time is in the future if the node's clock is ahead.
  if (status === 'unavailable' || started === null || started > now.value) return '–'
  const age = at === null ? 0 : now.value - at
  return age > FRESH_SECONDS ? (
    <span class="warn">{`${duration(age)} old`}</span>
  ) : (
    duration(now.value - started)
  )
}

const COLUMNS: readonly Column<Item>[] = [
  {
    title: <SortLink name="name" />,
    width: 'minmax(130px, 190px)',
    cell: (row) => identityOf(row.value),
  },
  {
    title: <SortLink name="cluster" />,
    width: 'minmax(60px, 110px)',
    priority: 2,
    cell: (row) => <bdi>{named(row.peek().cluster_id)}</bdi>,
  },
  {
    title: <SortLink name="version" />,
    width: 'minmax(68px, 104px)',
    priority: 2,
    cell: (row) => <bdi>{named(releaseOf(row.value) ?? '–')}</bdi>,
  },
  numberColumn('calls', (row) => amount(row.calls_per_second), 1, 58),
  numberColumn('failed', (row) => percent(row.failed_percent), 1, 58),
  numberColumn('p95', (row) => amount(row.p95_ms), 3, 58),
  numberColumn('loop', (row) => amount(row.loop_delay_ms), 2, 58),
  numberColumn('cpu', (row) => whole(row.cpu_percent), 2, 46),
  numberColumn('memory', (row) => megabytes(row.memory_bytes), 2, 46),
  numberColumn('waiting', (row) => whole(row.messages_waiting), 3, 52),
  {
    title: <SortLink name="up" />,
    width: '72px',
    isNumber: true,
    priority: 3,
    cell: (row) => <Uptime row={row} />,
  },
  { title: 'State', width: 'minmax(184px, 1fr)', priority: 2, cell: (row) => reasonOf(row.value) },
]
