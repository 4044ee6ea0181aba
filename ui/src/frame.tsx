/**
 * The layout around every page: the navigation with a problem count for each page, the search, the
 * time range, and the live status.
 */

import { computed, signal } from '@preact/signals'
import type { ComponentChildren } from 'preact'
import { useEffect } from 'preact/hooks'
import type { Whoami } from '../../src/core/wire/monitoring/management.ts'
import { link, type Place, parameter, place } from './address.ts'
import {
  clusters,
  mayOperate,
  mayReadChanges,
  nameOf,
  now,
  openFaults,
  problemsOfWork,
  systems,
  troubledQueues,
  unwellNodes,
  who,
} from './data/fabric.ts'
import { connection, togglePause } from './data/live.ts'
import { isPaused, loadFailure } from './data/updates.ts'
import { isUnused, type Signs, useSurvey } from './data/usage.ts'
import { Glyph, type Mark } from './parts/glyph.tsx'
import { hasRuns } from './parts/job-parts.tsx'
import { News } from './parts/news.tsx'
import { Outcome } from './parts/outcome.tsx'
import { pointing } from './parts/still.ts'
import { isNarrow } from './parts/width.ts'
import { PREFIX } from './prefix.ts'
import { RANGES, rangeName, rangeTitle } from './range.ts'
import { openSearch } from './search.tsx'
import { capitalized, clock, duration, named, visible, whole } from './words.ts'

interface Entry {
  readonly path: string
  readonly title: string
  readonly key?: string
  /** An entry with signs is folded away while the fabric shows none of them. */
  readonly signs?: Signs
}

export const ENTRIES: readonly Entry[] = [
  { path: '/', title: 'Overview', key: 'o' },
  { path: '/problems', title: 'Problems', key: 'p' },
  { path: '/running', title: 'Running now' },
  { path: '/routes', title: 'Routes', signs: { kinds: ['route'] } },
  {
    path: '/workflows',
    title: 'Workflows',
    signs: { kinds: ['run', 'step'], lists: ['workflows'] },
  },
  { path: '/events', title: 'Events', signs: { lists: ['events'] } },
  {
    path: '/functions',
    title: 'Functions',
    key: 'f',
    signs: { kinds: ['call'], lists: ['functions'] },
  },
  { path: '/queues', title: 'Queues', key: 'q', signs: { kinds: ['message'], lists: ['queues'] } },
  { path: '/topics', title: 'Topics', signs: { kinds: ['publication'], lists: ['topics'] } },
  { path: '/cache', title: 'Cache', key: 'a', signs: { kinds: ['cache'] } },
  { path: '/dependencies', title: 'Dependencies', signs: { kinds: ['dependency', 'database'] } },
  { path: '/nodes', title: 'Nodes', key: 'n' },
  { path: '/clusters', title: 'Clusters', key: 'c', signs: {} },
  { path: '/clients', title: 'Clients', signs: { kinds: ['connection'], lists: ['clients'] } },
  { path: '/traces', title: 'Traces and logs' },
  { path: '/call-map', title: 'Call map' },
  { path: '/changes', title: 'Changes' },
]

/** These pages list the problems of one kind of work, so their entries count them. */
const WORK_OF_PAGES: ReadonlyMap<string, string> = new Map([
  ['/routes', 'route'],
  ['/dependencies', 'dependency'],
])

/** The pages in the bottom tab bar on a phone. The other pages are behind "More". */
const TABS: readonly string[] = ['/', '/problems', '/nodes', '/queues']
/**
 * The location at which the menu was opened. The menu closes as soon as the user navigates
 * elsewhere.
 */
const menuOpenedAt = signal<Place | null>(null)
const isMenuOpen = computed(() => menuOpenedAt.value === place.value)

/** Returns the navigation entries that the user's role may read. */
function entries(): readonly Entry[] {
  return ENTRIES.filter(({ path }) => path !== '/changes' || mayReadChanges())
}

/**
 * Returns the navigation entries for systems that are in use on some node and are not shown by a
 * built-in page.
 */
function systemEntries(): readonly Entry[] {
  const shown = (systems.value ?? []).filter(
    ({ in_use: isUsed, path }) => isUsed && !ENTRIES.some((entry) => entry.path === `/${path}`),
  )
  return [...Map.groupBy(shown, ({ path }) => path)].map(([path, sharing]) => ({
    path: `/${path}`,
    title: sharing.at(-1)?.title ?? path,
    signs: { lists: sharing.flatMap(({ tables }) => tables.map(({ type }) => type)) },
  }))
}

/** A page that has a problem is never folded away. */
function isFolded({ path, signs }: Entry): boolean {
  if (signs === undefined || troublesOf(path)[0] > 0) return false
  // A fabric that uses nothing yet keeps all pages, because they say how to begin.
  if (ENTRIES.every((entry) => isUnused(entry.signs ?? {}))) return false
  return isUnused(signs) && (path !== '/clusters' || clusters.value.length < 2)
}

function Menu() {
  const folded = [...entries(), ...systemEntries()].filter(isFolded)
  const items = (all: readonly Entry[]) =>
    all.map((entry) => (
      <li key={entry.path}>
        <EntryLink entry={entry} />
      </li>
    ))
  return (
    <>
      <ul>{items(entries().filter((entry) => !isFolded(entry)))}</ul>
      <ul class="systems">{items(systemEntries().filter((entry) => !isFolded(entry)))}</ul>
      {folded.length > 0 && (
        <details
          class="systems"
          open={folded.some(({ path }) => path === entryPathOf(place.value.path))}
        >
          <summary>Not in use</summary>
          <ul>{items(folded)}</ul>
        </details>
      )}
    </>
  )
}

/**
 * Returns the window title. Resource names are not capitalised, because `Shop.price` and
 * `shop.price` are different functions.
 */
function titleOf([kind = '', ...rest]: readonly string[]): string {
  const thing = rest.at(-1)
  if (thing !== undefined && kind === 'problems') return 'Problem'
  if (thing !== undefined) return named(nameOf(thing))
  const entry = [...ENTRIES, ...systemEntries()].find(({ path }) => path === `/${kind}`)
  return entry?.title ?? capitalized(named(kind))
}

export function Frame({ children }: { readonly children: ComponentChildren }) {
  const isOld = connection.value.state === 'silent'
  const count = openFaults.value.length
  const old =
    connection.value.state === 'silent' ? `At ${clock(connection.value.since, now.peek())}: ` : ''
  const title = `${old}${count > 0 ? `(${count}) ` : ''}${titleOf(place.value.path)} – MPREG`
  useEffect(() => {
    document.title = title
  }, [title])
  useSurvey([...ENTRIES, ...systemEntries()].flatMap(({ signs }) => signs ?? []))
  if (parameter('wall') === '1') {
    return (
      <div class={`wall ${isOld ? 'old' : ''}`}>
        <Stale />
        <main id="main" tabIndex={-1}>
          {children}
        </main>
        <nav aria-label="Big screen">
          <a class="leave" href={link(null, { wall: null })}>
            Leave the big screen <kbd>Esc</kbd>
          </a>
        </nav>
        <div class="notices">
          <News />
        </div>
      </div>
    )
  }
  return (
    <div class={`frame ${isOld ? 'old' : ''}`}>
      <a class="skip" href="#main">
        To the content
      </a>
      <nav id="pages" class={`side ${isMenuOpen.value ? 'open' : ''}`} aria-label="Pages">
        <div class="brand">MPREG</div>
        {/* On a phone, the top bar has no space for these controls. */}
        {isNarrow.value && isMenuOpen.value && (
          <div class="phone">
            <Ranges />
            <Live />
          </div>
        )}
        <Menu />
        <Viewpoint />
      </nav>
      <div>
        <header class="top">
          <button type="button" class="find" onClick={openSearch}>
            <span>Find anything by name or id</span>
            <kbd>/</kbd>
          </button>
          <Ranges />
          <Live />
        </header>
        <Stale />
        <main id="main" tabIndex={-1} {...pointing}>
          {children}
        </main>
        <div class="notices">
          <News />
          <Outcome />
        </div>
      </div>
      <nav class="tabs" aria-label="Main pages">
        {ENTRIES.filter(({ path }) => TABS.includes(path)).map((entry) => (
          <EntryLink key={entry.path} entry={entry} />
        ))}
        <button
          type="button"
          class="entry"
          aria-expanded={isMenuOpen.value}
          aria-controls="pages"
          onClick={() => (menuOpenedAt.value = isMenuOpen.value ? null : place.value)}
        >
          More
        </button>
      </nav>
    </div>
  )
}

/** The runs of a workflow have the addresses of its queue's jobs. */
function entryPathOf([kind = '', first, name = '', part]: readonly string[]): string {
  if (kind === 'work') return entryPathOfWork(first)
  if (kind === 'calls' || kind === 'logs') return '/traces'
  return kind === 'queues' && part === 'jobs' && hasRuns({ name }) ? '/workflows' : `/${kind}`
}

function entryPathOfWork(kind: string | undefined): string {
  return ENTRIES.find(({ signs }) => signs?.kinds?.some((one) => one === kind))?.path ?? ''
}

function EntryLink({ entry: { path, title } }: { readonly entry: Entry }) {
  const isHere = entryPathOf(place.value.path) === path
  const [count, mark] = troublesOf(path)
  return (
    <a href={link(path)} class="entry" aria-current={isHere ? 'page' : undefined}>
      <span>{title}</span>
      {count > 0 && (
        <span class="count">
          <Glyph mark={mark} isQuiet />
          {whole(count)}
        </span>
      )}
    </a>
  )
}

function troublesOf(path: string): readonly [number, Mark] {
  const codes = new Set(
    systems.value?.flatMap((system) => (`/${system.path}` === path ? system.codes : [])),
  )
  const kind = WORK_OF_PAGES.get(path)
  const ofWork = kind === undefined ? [] : problemsOfWork(kind)
  const troubles = openFaults.value.filter(
    (one) => path === '/problems' || codes.has(one.code) || ofWork.includes(one),
  )
  if (troubles.length > 0 || path === '/problems')
    return [
      troubles.length,
      troubles.some(({ severity }) => severity === 'critical') ? 'critical' : 'warning',
    ]
  if (path === '/nodes') {
    const unwell = unwellNodes.value
    return [
      unwell.length,
      unwell.some((row) => row.peek().status !== 'degraded') ? 'critical' : 'warning',
    ]
  }
  if (path !== '/queues') return [0, 'ok']
  const severities = [...troubledQueues.value.values()]
  return [severities.length, severities.includes('critical') ? 'critical' : 'warning']
}

/** Returns the label for the user's role. */
function roleTitle({ permissions, role }: Whoami): string {
  // This applies to local clients without a token, and to everyone at a node without mgmt_enabled.
  if (role !== 'reader' && !permissions.includes('operate')) return 'Read and acknowledge'
  return { reader: 'Read-only', operator: 'Operator', admin: 'Administrator' }[role]
}

/** Shows which node serves the dashboard and what the user may do. */
function Viewpoint() {
  const me = who.value
  return (
    <div class="asked">
      <a href={link('/settings')}>Settings</a>
      {me !== undefined && (
        <>
          <div>
            Seen by <bdi>{named(me.node.name)}</bdi>
          </div>
          <div>{roleTitle(me)}</div>
          {me.permissions.includes('administer') && <a href={link('/tokens')}>Tokens</a>}
          {me.can_sign_in && me.changes_enabled && !mayOperate() && (
            <a href={link('/settings')}>Sign in to act</a>
          )}
        </>
      )}
    </div>
  )
}

function Ranges() {
  const present = rangeName.value
  return (
    <nav class="ranges" aria-label="Time range">
      {present === undefined && (
        <a href={link(null)} aria-current="true">
          {rangeTitle()}
        </a>
      )}
      {Object.entries(RANGES).map(([name, [title]]) => (
        <a
          key={name}
          href={link(null, { range: name, since: null, until: null })}
          aria-current={present === name ? 'true' : undefined}
        >
          {title}
        </a>
      ))}
    </nav>
  )
}

function Live() {
  const { state } = connection.value
  if (state !== 'live')
    return (
      <div class="live">
        {{ connecting: 'Connecting', silent: 'No answer', locked: 'Locked' }[state]}
      </div>
    )
  return (
    <div class="live">
      {`${isPaused.value ? 'Paused at' : 'Live,'} ${clock(now.value, now.value, true)} `}
      <button type="button" onClick={togglePause}>
        {isPaused.value ? 'Go on' : 'Pause'}
      </button>
    </div>
  )
}

/**
 * Shows since when the serving node has not responded, and how old the displayed data is, or else
 * what could not be loaded.
 */
function Stale() {
  const state = connection.value
  if (state.state !== 'silent') {
    const refusal = state.state === 'connecting' ? state.refusal : undefined
    const failure = refusal === undefined ? loadFailure.value : `Could not connect: ${refusal}`
    return failure === undefined ? null : (
      <div class="stale" role="status">
        {`${visible(failure).replace(/\.$/, '')}. The page keeps asking.`}
      </div>
    )
  }
  // The dashboard's clock does not advance during a pause.
  const age = isPaused.value ? 'paused' : `${duration(now.value - state.since)} old`
  const name = who.value?.node.name
  const others = who.value?.pages ?? []
  return (
    <div class="stale" role="status">
      <bdi>{named(name ?? 'The node')}</bdi>
      {` has not answered since ${clock(state.since, now.value, true)}. `}
      {name === undefined
        ? 'Is it running? The page keeps asking.'
        : `This is ${age}, and the page keeps asking. `}
      {others.length > 0 && 'Open this page on another node: '}
      {others.map((other, i) => (
        <span key={other.url}>
          {i > 0 && ', '}
          <a
            href={`${other.url.replace(/\/$/, '')}${location.pathname.slice(PREFIX.length)}${location.search}`}
          >
            <bdi>{named(other.name)}</bdi>
          </a>
        </span>
      ))}
    </div>
  )
}
