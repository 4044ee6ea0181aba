/**
 * Wraps content that a page fetches itself. It shows a placeholder or an error until the response
 * arrives, and the age of the data if a refresh fails.
 */
import type { ComponentChildren } from 'preact'
import type { Answered } from '../data/answer.ts'
import { Refusal } from '../data/api.ts'
import { now } from '../data/fabric.ts'
import { connection } from '../data/live.ts'
import { clock, visible } from '../words.ts'
import { GapNotice } from './gap-notice.tsx'

interface AskedProps<T> {
  readonly state: Answered<T>
  /** The content to show if the response is "not found". */
  readonly missing?: ComponentChildren
  readonly children: (answer: T) => ComponentChildren
}

export function Asked<T>({ children, missing, state: { answer, at, problem } }: AskedProps<T>) {
  if (answer === undefined) {
    if (problem instanceof Refusal && problem.status === 404 && missing !== undefined)
      return <>{missing}</>
    return problem === undefined ? (
      <p class="lead">Asking the node…</p>
    ) : (
      <p role="alert">{`Could not load this: ${visible(problem.message)}${/[.?]$/.test(problem.message) ? '' : '.'} The page keeps asking.`}</p>
    )
  }
  return (
    <>
      {/* If the node does not respond at all, a separate banner already says so. */}
      {problem !== undefined && connection.value.state === 'live' && (
        <p
          role="alert"
          class="warn"
        >{`As of ${clock(at, now.value, true)}: ${visible(problem.message)}.`}</p>
      )}
      <GapNotice answer={answer} />
      {children(answer)}
    </>
  )
}
