/**
 * Keyboard shortcuts. A single letter opens a page, and `j` and `k` move through a list. Single-key
 * shortcuts can be turned off in the settings.
 */
import { go, link, parameter } from './address.ts'
import { togglePause } from './data/live.ts'
import { ENTRIES } from './frame.tsx'
import { singleKeys, toggleTheme } from './preferences.ts'
import { openSearch } from './search.tsx'

export function followKeys(): void {
  addEventListener('keydown', (event) => {
    const { altKey, ctrlKey, key, metaKey, target } = event
    if (key.toLowerCase() === 'k' && (ctrlKey || metaKey)) {
      event.preventDefault()
      openSearch()
      return
    }
    if (key === 'Escape' && parameter('wall') === '1') {
      go(link(null, { wall: null }))
      return
    }
    const isTyping =
      target instanceof HTMLElement &&
      (target.isContentEditable || /^(INPUT|SELECT|TEXTAREA)$/.test(target.tagName))
    if (
      altKey ||
      ctrlKey ||
      metaKey ||
      isTyping ||
      !singleKeys.value ||
      document.querySelector('dialog[open]') !== null
    )
      return
    const act = actionOf(key, target)
    if (act === undefined) return
    event.preventDefault()
    act()
  })
}

function actionOf(key: string, target: EventTarget | null): (() => void) | undefined {
  const entry = ENTRIES.find((one) => one.key === key)
  if (entry !== undefined) return () => go(link(entry.path))
  switch (key) {
    case '/':
      return openSearch
    case ' ':
      // On a button or a link, the space key keeps its usual meaning.
      return target === document.body || (target instanceof Element && target.id === 'main')
        ? togglePause
        : undefined
    case 'j':
      return () => move(1)
    case 'k':
      return () => move(-1)
    case 'w':
      // Big-screen mode opens the overview, because no other page is designed to be read from a
      // distance.
      return () =>
        go(parameter('wall') === '1' ? link(null, { wall: null }) : link('/', { wall: '1' }))
    case 't':
      return toggleTheme
    case '?':
      return () => go(link('/settings'))
    default:
      return undefined
  }
}

/**
 * Moves the focus to the next or previous row of the page's list. The row's link gets the focus, so
 * Enter follows it.
 */
function move(step: 1 | -1): void {
  const rows = [...document.querySelectorAll<HTMLAnchorElement>('main .go a:first-of-type')].filter(
    (row) => row.closest('.go')?.querySelector('a') === row,
  )
  const at = rows.indexOf(document.activeElement as HTMLAnchorElement)
  const next = rows[at < 0 ? 0 : Math.max(0, Math.min(rows.length - 1, at + step))]
  next?.focus({ preventScroll: true })
  next?.scrollIntoView({ block: 'nearest' })
}
