/**
 * Searches everything that has a name: nodes, clusters, problems, functions, and the rows of every
 * table that a system declares. Items with problems are ranked first.
 */
import { signal } from '@preact/signals'
import { useLayoutEffect, useRef } from 'preact/hooks'
import type { Subject } from '../../src/core/wire/monitoring/management.ts'
import type { ManagementAnswer } from '../../src/core/wire/monitoring/management-answers.ts'
import type { SystemRow, SystemTable } from '../../src/core/wire/monitoring/management-systems.ts'
import { link } from './address.ts'
import { ask } from './data/api.ts'
import {
  clusters,
  health,
  isWell,
  nodes,
  now,
  openFaults,
  problems,
  systems,
} from './data/fabric.ts'
import { pageOf, plainly, problemPage } from './parts/links.tsx'
import { clock, counted, named } from './words.ts'

interface Hit {
  readonly kind: string
  readonly name: string
  readonly about: string
  readonly href: string
  /** Results with a lower rank are listed first. */
  readonly rank: number
}

const HITS_MAX = 12
const isOpen = signal(false)
const text = signal('')
/** The index of the result that Enter opens. */
const picked = signal(0)

interface Found extends Omit<Hit, 'href' | 'rank'> {
  /**
   * Builds the link at search time, because the time range may have changed since the item was
   * fetched.
   */
  readonly href: () => string
  readonly isTroubled?: boolean
}

/**
 * The searchable items other than nodes and clusters, by type. They are fetched when the search
 * opens.
 */
const catalog = signal<Readonly<Record<string, readonly Found[]>>>({})
/**
 * The minimum time between fetches, so that repeated searches do not query all nodes every time.
 */
const EVERY_MS = 10_000
let readAtMs = Number.NEGATIVE_INFINITY

export function openSearch(): void {
  text.value = ''
  picked.value = 0
  isOpen.value = true
  if (performance.now() - readAtMs < EVERY_MS) return
  readAtMs = performance.now()
  void read('functions', ({ functions }) =>
    functions.map(({ name, nodes: on }) => found('function', name, counted(on, 'node'))),
  )
  void read('queues', ({ queues }) =>
    queues.map(({ cluster_id: cluster, name, summary }) =>
      found('queue', `${cluster}/${name}`, `${cluster}, ${summary}`, name),
    ),
  )
  void read('topics', ({ topics }) =>
    topics.map(({ pattern, subscribers }) =>
      found('topic', pattern, counted(subscribers, 'subscriber')),
    ),
  )
  for (const { in_use: isUsed, path, tables } of systems.value ?? []) {
    // Skip tables without a name column. Their rows describe nodes, which are already searchable.
    for (const table of tables) if (isUsed && 'name' in table.columns) void readTable(path, table)
  }
}

/** Creates a search item for a resource that has its own page. */
function found(kind: Subject['kind'], id: string, about: string, name = id): Found {
  return { kind, name, about, href: () => pageOf(kind, id) }
}

/**
 * Fetches one type of item. Each response is shown as soon as it arrives, because some nodes are
 * slow. If the request fails, no new items of this type are added to the search.
 */
async function read<T extends 'functions' | 'queues' | 'topics'>(
  type: T,
  hitsIn: (answer: ManagementAnswer<`/catalog?type=${T}`>) => readonly Found[],
): Promise<void> {
  const answer = await ask(`/catalog?type=${type}`, { query: { limit: 1000 } }).catch(
    () => undefined,
  )
  if (answer !== undefined) catalog.value = { ...catalog.value, [type]: hitsIn(answer) }
}

/** Fetches the rows of a table that a system declares, and makes them searchable. */
async function readTable(path: string, { explain, row: kind, type }: SystemTable): Promise<void> {
  const answer = await ask('/catalog', { query: { type, limit: 1000 } }).catch(() => undefined)
  if (answer === undefined) return
  const rows = (answer as unknown as Readonly<Record<string, readonly SystemRow[]>>)[type] ?? []
  const hits = rows.map(({ cluster_id, mark, name, state }) => ({
    kind,
    name,
    about: typeof state === 'string' ? plainly(state) : cluster_id,
    href: () => link(`/${path}`, { q: name, ...(explain !== null && { [explain.subject]: name }) }),
    isTroubled: mark === 'critical' || mark === 'warning',
  }))
  catalog.value = { ...catalog.value, [type]: hits }
}

function hits(): Hit[] {
  const wanted = text.value.trim().toLowerCase()
  if (wanted === '') {
    return openFaults.value.slice(0, HITS_MAX).map(({ id, since, summary }, rank) => ({
      kind: 'problem',
      name: plainly(summary),
      about: clock(since, now.peek()),
      href: problemPage(id),
      rank,
    }))
  }
  const all: Hit[] = []
  const add = ({ about, href, kind, name }: Found, bonus = 0): void => {
    const at = name.toLowerCase().indexOf(wanted)
    if (at >= 0)
      all.push({
        kind,
        name,
        about,
        href: href(),
        rank: (at === 0 ? 0 : 2) + name.length / 100 - bonus,
      })
  }
  for (const { cluster_id: id, nodes: count } of clusters.value)
    add(found('cluster', id, counted(count, 'node')), 0.5)
  for (const hit of Object.values(catalog.value).flat()) add(hit, hit.isTroubled ? 1 : 0.2)
  for (const { id, since, summary } of problems.value) {
    add({
      kind: 'problem',
      name: plainly(summary),
      about: clock(since, now.peek()),
      href: () => problemPage(id),
    })
  }
  for (const row of nodes.value) {
    const { cluster_id, name, node_id, reason, status } = row.peek()
    const known = name.toLowerCase().includes(wanted) ? name : node_id
    add(found('node', node_id, reason || cluster_id, known), isWell(status) ? 0 : 1)
  }
  // Applications choose the ids of jobs and runs, so any text may be one.
  const id = text.value.trim()
  return [
    ...all.sort((a, b) => a.rank - b.rank).slice(0, HITS_MAX - 1),
    {
      kind: 'trace',
      name: id,
      about: 'by trace, request, job or run id',
      href: pageOf('call', id),
      rank: HITS_MAX,
    },
  ]
}

export function Search() {
  const dialog = useRef<HTMLDialogElement>(null)
  // A layout effect opens the dialog before the user's next keystroke.
  useLayoutEffect(() => {
    if (isOpen.value) dialog.current?.showModal()
    else dialog.current?.close()
  }, [isOpen.value])
  const shown = isOpen.value ? hits() : []
  const at = Math.min(picked.value, shown.length - 1)
  useLayoutEffect(() => {
    document.getElementById(idOf(at))?.scrollIntoView({ block: 'nearest' })
  }, [at])
  const close = (): void => {
    isOpen.value = false
  }
  /**
   * The browser fires `close` with a short delay, by which time the search may have been reopened.
   */
  const closed = (): void => {
    if (dialog.current?.open !== true) close()
  }
  const press = (event: KeyboardEvent): void => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key]
    if (step !== undefined) picked.value = Math.max(0, Math.min(shown.length - 1, at + step))
    else if (event.key === 'Enter') document.getElementById(idOf(at))?.click()
    else return
    event.preventDefault()
  }
  return (
    <dialog ref={dialog} class="search" aria-label="Search" closedby="any" onClose={closed}>
      <input
        type="text"
        role="combobox"
        aria-label="Search"
        aria-autocomplete="list"
        aria-expanded={shown.length > 0}
        aria-controls="found"
        aria-activedescendant={shown.length > 0 ? idOf(at) : undefined}
        placeholder="Search by name or id"
        autocomplete="off"
        spellcheck={false}
        value={text}
        onKeyDown={press}
        onInput={(event) => {
          text.value = event.currentTarget.value
          picked.value = 0
        }}
      />
      {/* The focus stays in the input field, and the list marks the selected result. */}
      <div id="found" role="listbox" aria-label="Found">
        {shown.map((hit, i) => (
          <a
            key={hit.href + hit.name}
            id={idOf(i)}
            role="option"
            aria-selected={i === at}
            tabIndex={-1}
            href={hit.href}
            onClick={close}
          >
            <span class="faint">{hit.kind}</span> <bdi class="name">{named(hit.name)}</bdi>{' '}
            <bdi class="faint">{named(hit.about)}</bdi>
          </a>
        ))}
      </div>
      {shown.length === 0 && (
        <p class="faint" role="status">
          {noResultsText()}
        </p>
      )}
    </dialog>
  )
}

function noResultsText(): string {
  return health.value === undefined ? 'Type a name.' : 'Nothing needs your attention. Type a name.'
}

function idOf(at: number): string {
  return `found-${at}`
}
