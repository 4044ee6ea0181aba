/**
 * The page for a URL that names something that does not exist. It suggests what the user may have
 * meant.
 */
import { link } from '../address.ts'
import { named } from '../words.ts'

interface MissingProps {
  readonly what: 'page' | 'node' | 'function' | 'queue' | 'problem'
  readonly name: string
  /** The existing items to choose suggestions from. Each `href` is relative to `/ui`. */
  readonly known?: readonly { readonly name: string; readonly href: string }[]
}

const SIMILAR_MAX = 3
const WHY: Readonly<
  Record<MissingProps['what'], readonly [why: string, list: string, title: string]>
> = {
  page: ['The address may have been cut off.', '/', 'Overview'],
  node: [
    'It may have left the fabric. Nodes that shut down cleanly are no longer listed.',
    '/nodes',
    'All nodes',
  ],
  function: ['No node registers it now.', '/functions', 'All functions'],
  queue: [
    'It may have been deleted, or its node has been down for a long time. Its charts are no longer available.',
    '/queues',
    'All queues',
  ],
  problem: [
    'It was resolved more than 30 days ago, or this node has restarted since.',
    '/problems',
    'All problems',
  ],
}

export function Missing({ known = [], name, what }: MissingProps) {
  const [why, list, title] = WHY[what]
  const similar = known
    .map((one) => ({ ...one, distance: distance(one.name.toLowerCase(), name.toLowerCase()) }))
    .filter((one) => one.distance <= Math.max(2, name.length / 3))
    .sort((a, b) => a.distance - b.distance)
    .slice(0, SIMILAR_MAX)
  return (
    <>
      <h1>
        {`No ${what} `}
        <bdi>{named(name)}</bdi>
      </h1>
      <p class="lead">
        {why}
        {similar.length > 0 && ' Did you mean '}
        {similar.map(({ href, name: one }, i) => (
          <span key={href}>
            {separator(i, similar.length)}
            <a href={link(href)}>
              <bdi>{named(one)}</bdi>
            </a>
          </span>
        ))}
        {similar.length > 0 && '?'}
      </p>
      <p class="nothing">
        <a href={link(list)}>{title}</a>
      </p>
    </>
  )
}

/** Returns the separator that precedes an item in a list of alternatives, such as "a, b or c". */
function separator(at: number, count: number): string {
  if (at === 0) return ''
  return at === count - 1 ? ' or ' : ', '
}

/**
 * Returns the Levenshtein distance: the number of letters that must be inserted, removed or
 * replaced.
 */
function distance(a: string, b: string): number {
  let row = Array.from({ length: b.length + 1 }, (_, i) => i)
  for (let i = 1; i <= a.length; i++) {
    const next = [i]
    for (let j = 1; j <= b.length; j++) {
      next.push(
        Math.min(
          (row[j] ?? 0) + 1,
          (next[j - 1] ?? 0) + 1,
          (row[j - 1] ?? 0) + (a[i - 1] === b[j - 1] ? 0 : 1),
        ),
      )
    }
    row = next
  }
  return row[b.length] ?? 0
}
