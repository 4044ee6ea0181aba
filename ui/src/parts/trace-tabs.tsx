/** Links the views behind the menu's entry "Traces and logs". */
import { link } from '../address.ts'

type View = keyof typeof TITLES

const TITLES = { search: 'Search', live: 'Watch live', logs: 'Logs', calls: 'Calls' } as const

export function TraceTabs({ current }: { readonly current: View }) {
  // The search and the live view share their filter.
  const traces = current === 'search' || current === 'live' ? null : '/traces'
  const hrefs: Readonly<Record<View, string>> = {
    search: link(traces, { live: null }),
    live: link(traces, { live: '1' }),
    logs: link('/logs'),
    calls: link('/calls'),
  }
  return (
    <nav class="filters tabs-of-page" aria-label="Traces and logs">
      {Object.entries(TITLES).map(([view, title]) => (
        <a key={view} href={hrefs[view as View]} aria-current={view === current || undefined}>
          {title}
        </a>
      ))}
    </nav>
  )
}
