/**
 * Where we are. Whatever is looked at stands in the address (page, filters, order, time range), so
 * that a view can be sent to somebody, and the browser's back and forward restore it, the scroll
 * position included.
 */
import { signal } from '@preact/signals'
import { PREFIX } from './prefix.ts'

export interface Place {
  /** Below `/ui`, decoded: `['queues', 'eu-pay', 'invoices']`. Empty: the overview. */
  readonly path: readonly string[]
  readonly query: URLSearchParams
}

const ROOT = `${PREFIX}/ui`
/** Parameters that stay when the page changes. */
const KEPT = ['range', 'since', 'until', 'theme', 'wall']
/** Pages may need a moment to be as long as they were. */
const RESTORE_MS = 2_000
/** After which a scroll is over: each turn of a wheel ends one. */
const REST_MS = 150

export const place = signal<Place>(placeOf(location))

/**
 * @param path below `/ui`; null is the present page with its parameters.
 * @param change of parameters; null removes one
 */
export function link(
  path: string | null,
  change: Readonly<Record<string, string | null>> = {},
): string {
  const { path: here, query } = place.value
  const next = new URLSearchParams(
    [...query].filter(([name]) => path === null || KEPT.includes(name)),
  )
  for (const [name, value] of Object.entries(change)) {
    if (value === null || value === '') next.delete(name)
    else next.set(name, value)
  }
  const target = path ?? `/${here.map(encodeURIComponent).join('/')}`
  return `${ROOT}${target}${next.size > 0 ? `?${next}` : ''}`
}

/** @param replaces whether "back" skips the present view: for what changes with each key */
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
  // The link that was followed is gone: the next Tab goes on in the new page.
  document.getElementById('main')?.focus({ preventScroll: true })
}

export function parameter(name: string): string | undefined {
  return place.value.query.get(name) || undefined
}

/** Follows links within the dashboard without loading it again. */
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
    scrolled = setTimeout(rememberView, REST_MS)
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
  /** How far it was scrolled. */
  readonly y?: number
  /** Where the link leads that had the focus. */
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
