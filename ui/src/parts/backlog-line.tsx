/**
 * A sparkline of a queue's backlog. All sparklines share a minimum scale, so that quiet queues look
 * flat.
 */
import { useAnswer } from '../data/answer.ts'
import { rangeQuery } from '../range.ts'
import { knownPart } from './known-part.ts'
import { SmallLine } from './small-line.tsx'

const EVERY_MS = 30_000
/** The minimum value at the top of the scale. */
const TOP_MIN = 500

export function BacklogLine({ queue }: { readonly queue: string }) {
  const query = { scope: `queue:${queue}`, metric: 'messages_waiting', ...rangeQuery() }
  const { answer } = useAnswer('/metrics/timeline', { query }, EVERY_MS).value
  const values =
    answer === undefined ? [] : (knownPart(answer.timeline).series.messages_waiting ?? [])
  return <SmallLine values={values} top={Math.max(TOP_MIN, ...values.map((value) => value ?? 0))} />
}
