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

/** Selects the work that matches all the members that are given. */
export interface WorkFilter {
  readonly kind?: WorkKind | undefined
  readonly name?: string | undefined
  readonly cluster?: string | undefined
  /** The name of a node. */
  readonly node?: string | undefined
  readonly program?: string | undefined
  /** Includes the kinds and operations that release 0.4.0 does not know. */
  readonly all?: boolean | undefined
}

export interface WorkViews {
  summaries(filter: WorkFilter, range: TimeRange, by?: WorkSplit): Answer<'/work'>
  series(filter: WorkFilter, range: TimeRange, by?: WorkSplit): Answer<'/work/series'>
  graph(range: TimeRange, all?: boolean): Answer<'/work/graph'>
  /** @param withPrivate Whether the reader may see settings and the actions of operators. */
  changes(range: TimeRange, withPrivate: boolean): Answer<'/work/changes'>
  resources(): Answer<'/work/resources'>
  moment(range: TimeRange, withPrivate: boolean, all?: boolean): Answer<'/work/moment'>
}
