/** Wraps the rows of a feed, and says what they lack and why the feed is interrupted. */
import type { ComponentChildren } from 'preact'
import { FEED_ROWS_MAX, type Feed } from '../data/feed.ts'
import { visible } from '../words.ts'
import { asSentence } from './actions.tsx'

interface FollowedProps<Row> {
  readonly feed: Feed<Row>
  readonly children: (rows: NonNullable<Feed<Row>['rows']>) => ComponentChildren
}

export function Followed<Row>({ children, feed }: FollowedProps<Row>) {
  const { losses, notices, problem, rows } = feed
  if (rows === undefined && problem === undefined) return <p class="nothing">Asking the node…</p>
  return (
    <>
      {problem !== undefined && (
        <p role="alert" class="warn gaps">
          {`Could not load this: ${asSentence(problem.message)} The page keeps asking.`}
        </p>
      )}
      <Lacks sentences={[...notices, ...losses]} />
      {rows && children(rows)}
      {rows?.length === FEED_ROWS_MAX && (
        <p class="nothing">{`The page keeps only the latest ${FEED_ROWS_MAX} rows.`}</p>
      )}
    </>
  )
}

/** Shows the sentences about what an answer lacks. */
export function Lacks({ sentences }: { readonly sentences: readonly string[] }) {
  return (
    <>
      {sentences.map((one) => (
        <p key={one} class="warn gaps">
          {visible(one)}
        </p>
      ))}
    </>
  )
}
