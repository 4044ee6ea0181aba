/** A text field that filters a list. Its value is stored in the URL. */
import { go, link, parameter } from '../address.ts'

export function Filter({
  label,
  placeholder = 'Filter',
}: {
  readonly label: string
  readonly placeholder?: string
}) {
  return (
    <input
      type="search"
      aria-label={label}
      placeholder={placeholder}
      value={parameter('q') ?? ''}
      onInput={(event) => go(link(null, { q: event.currentTarget.value }), true)}
    />
  )
}

/** Returns whether any of the texts contains the filter's value. */
export function isFound(...texts: readonly string[]): boolean {
  const wanted = parameter('q')?.toLowerCase()
  return wanted === undefined || texts.some((text) => text.toLowerCase().includes(wanted))
}

/** The message for a list in which no item matches the filters. */
export function NothingFound({ path, what }: { readonly path: string; readonly what: string }) {
  return (
    <p class="nothing">
      {`No ${what} matches the filter. `}
      <a href={link(path)}>Show all</a>
    </p>
  )
}
