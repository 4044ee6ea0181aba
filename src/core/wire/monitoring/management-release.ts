/** The document of `GET /release`, which says whether a release of the application does harm. */
import { investigation } from './management-investigation.ts'
import { workCoverage } from './management-work.ts'
import {
  count,
  flag,
  list,
  nullable,
  oneOf,
  optional,
  type ReadOnly,
  record,
  text,
  time,
} from './monitoring-fields.ts'

export interface ReleaseQuestion {
  readonly release: string
  /** It is needed if other services use the same name for releases that are deployed apart. */
  readonly service?: string | undefined
  /** For this long after its start, a process may be slow. */
  readonly warmUpSeconds: number
  /** The release must have handled this many operations to be good. */
  readonly operationsMin: number
}

export const RELEASE_CHECK_DEFAULTS = { warmUpSeconds: 60, operationsMin: 100 } as const

const namedWork = record({ kind: text, name: text, service: optional(text) })

const releaseFinding = record({
  /** The code of the doctor's rule or detector. */
  code: text,
  summary: text,
  work: nullable(namedWork),
  since: time,
})
export type ReleaseFinding = ReadOnly<typeof releaseFinding>

export const releaseCheck = record({
  /**
   * `good` and `bad` are verdicts. The other states say what a verdict still needs:
   * - `not_running`: no process of the release has started, or none is left.
   * - `unnamed`: the release has not been seen, and no node says which release it runs.
   * - `rolling_out`: another release still does some of the same work.
   * - `warming_up`: the latest process has not been measured for long enough.
   * - `too_little_work`: the release has not done enough work, or a suspicion needs more of it.
   * - `incomplete`: some nodes have not answered.
   */
  state: oneOf([
    ...(['good', 'bad', 'not_running', 'unnamed', 'rolling_out'] as const),
    ...(['warming_up', 'too_little_work', 'incomplete'] as const),
  ] as const),
  summary: text,
  release: text,
  /** It is null for the first release, and if the previous one had no name. */
  previous: nullable(text),
  /** When the release first started. */
  since: nullable(time),
  /** The latest starts of its nodes that the history has, and whether each has stopped cleanly. */
  starts: list(record({ node: text, at: time, has_stopped: flag })),
  /** The calls, requests to routes, messages and steps that the release has handled. */
  operations: count,
  /** What has become worse because of the release, the most harmful first. */
  faults: list(releaseFinding),
  /** What began earlier, affects other releases too, or is too small to be a warning. */
  other_findings: list(releaseFinding),
  /** The work of which either release has done too little for a comparison. */
  not_compared: list(namedWork),
  /** The investigation of the first fault that has one. */
  investigation: nullable(investigation),
  ...workCoverage,
})
export type ReleaseCheck = ReadOnly<typeof releaseCheck>
