/**
 * Routing for the dashboard. The URL holds the whole view (page, filters, sort order, time range),
 * so a view can be shared as a link. The browser's back and forward buttons restore it, including
 * the scroll position.
 */
import { signal } from '@preact/signals'
import { PREFIX } from './prefix.ts'

export interface Place {
  /**
   * The decoded path segments after `/ui`, such as `['queues', 'eu-pay', 'invoices']`. The path is
   * empty for the overview.
   */
  readonly path: readonly string[]
  readonly query: URLSearchParams
}

const ROOT = `${PREFIX}/ui`
/** The query parameters that are preserved when navigating to another page. */
const PRESERVED_PARAMETERS = ['range', 'since', 'until', 'theme', 'wall']
/**
 * How long to keep trying to restore the scroll position, because a page may need a moment to grow
 * to its previous height.
 */
const RESTORE_MS = 2_000
/**
 * The idle time after which scrolling counts as finished. It is needed because every notch of a
 * mouse wheel fires `scrollend`.
 */
const SCROLL_IDLE_MS = 150

export const place = signal<Place>(placeOf(location))

/**
 * Builds a URL within the dashboard.
 *
 * @param path The path after `/ui`, or null for the current page with its current parameters.
 * @param change The query parameters to set. A null value removes the parameter.
 */
export function link(
  path: string | null,
  change: Readonly<Record<string, string | null>> = {},
): string {
  const { path: here, query } = place.value
  const next = new URLSearchParams(
    [...query].filter(([name]) => path === null || PRESERVED_PARAMETERS.includes(name)),
  )
  for (const [name, value] of Object.entries(change)) {
    if (value === null || value === '') next.delete(name)
    else next.set(name, value)
  }
  const target = path ?? `/${here.map(encodeURIComponent).join('/')}`
  return `${ROOT}${target}${next.size > 0 ? `?${next}` : ''}`
}

/**
 * Navigates to a URL within the dashboard.
 *
 * @param replaces Whether to replace the current history entry, so that "back" skips it. Use this
 *   for state that changes with every keystroke.
 */
export function go(href: string, replaces = false): void {
  const before = place.value.path.join('/')
  if (replaces) history.replaceState(history.state, '', href)
  else {
    rememberView()
    history.pushState(null, '', href)
  }
  place.value = placeOf(location)
  if (replaces || place.value.path.join('/') === before) return
  scrollTo(0, 0)
  // The clicked link no longer exists, so move the focus to make the next Tab continue in the new
  // page.
  document.getElementById('main')?.focus({ preventScroll: true })
}

export function parameter(name: string): string | undefined {
  return place.value.query.get(name) || undefined
}

/** Intercepts links within the dashboard, so that following them does not reload it. */
export function followLinks(): void {
  history.scrollRestoration = 'manual'
  addEventListener('click', (event) => {
    const anchor = event.target instanceof Element ? event.target.closest('a') : null
    const isPlain =
      event.button === 0 && !event.metaKey && !event.ctrlKey && !event.shiftKey && !event.altKey
    if (anchor === null || !isPlain || event.defaultPrevented || anchor.target !== '') return
    const url = new URL(anchor.href)
    if (url.origin !== location.origin || !isOurs(url.pathname) || url.hash !== '') return
    event.preventDefault()
    go(url.href)
  })
  addEventListener('popstate', () => {
    place.value = placeOf(location)
    restoreView(history.state ?? {})
  })
  let scrolled: ReturnType<typeof setTimeout> | undefined
  addEventListener('scrollend', () => {
    clearTimeout(scrolled)
    scrolled = setTimeout(rememberView, SCROLL_IDLE_MS)
  })
}

function isOurs(pathname: string): boolean {
  return pathname === ROOT || pathname.startsWith(`${ROOT}/`)
}

function placeOf({ pathname, search }: Location): Place {
  const path = pathname.slice(ROOT.length).split('/').filter(Boolean).map(decoded)
  return { path, query: new URLSearchParams(search) }
}

function decoded(part: string): string {
  try {
    return decodeURIComponent(part)
  } catch {
    return part
  }
}

interface View {
  /** The vertical scroll position. */
  readonly y?: number
  /** The `href` of the link that had the focus. */
  readonly at?: string | undefined
}

function rememberView(): void {
  const at = document.activeElement?.closest('main a')?.getAttribute('href') ?? undefined
  if (history.state?.y !== scrollY || history.state?.at !== at)
    history.replaceState({ y: scrollY, at } satisfies View, '')
}

function restoreView({ at, y = 0 }: View): void {
  const startedAt = performance.now()
  const attempt = (): void => {
    scrollTo(0, y)
    const row = [...document.querySelectorAll<HTMLAnchorElement>('main a')].find(
      (one) => one.getAttribute('href') === at,
    )
    row?.focus({ preventScroll: true })
    const isThere = Math.abs(scrollY - y) <= 1 && (at === undefined || row !== undefined)
    if (!isThere && performance.now() - startedAt < RESTORE_MS) requestAnimationFrame(attempt)
  }
  requestAnimationFrame(attempt)
}
