/** What the paths under `/work` need from a node: the measurements of the whole fabric. */
import type { ManagementAnswer, ManagementPath, WorkKind, WorkSplit } from '../../wire/index.ts'

type Answer<P extends ManagementPath> = Promise<
  Omit<ManagementAnswer<P>, 'observed_at' | 'request_id'>
>

/** Unix seconds. */
export interface TimeRange {
  readonly since: number
  readonly until: number
}

/** Programs may not expect newer kinds of work, so they get them only on request. */
export interface NewerWork {
  /** Includes the kinds and operations that release 0.5.0 has added. */
  readonly all?: boolean | undefined
  readonly routes?: boolean | undefined
}

/** Selects the work that matches all the members that are given. */
export interface WorkFilter extends NewerWork {
  readonly kind?: WorkKind | undefined
  readonly name?: string | undefined
  readonly cluster?: string | undefined
  /** The name of a node. */
  readonly node?: string | undefined
  readonly program?: string | undefined
}

export interface WorkViews {
  summaries(filter: WorkFilter, range: TimeRange, by?: WorkSplit): Answer<'/work'>
  series(filter: WorkFilter, range: TimeRange, by?: WorkSplit): Answer<'/work/series'>
  graph(range: TimeRange, newer?: NewerWork): Answer<'/work/graph'>
  /** @param withPrivate Whether the reader may see settings and the actions of operators. */
  changes(range: TimeRange, withPrivate: boolean): Answer<'/work/changes'>
  resources(): Answer<'/work/resources'>
  moment(range: TimeRange, withPrivate: boolean, newer?: NewerWork): Answer<'/work/moment'>
}
