/** What the paths under `/work` need from a node: the measurements of the whole fabric. */
import type {
  CaseComparison,
  ManagementAnswer,
  ManagementPath,
  WorkKind,
  WorkSplit,
  WorkSubject,
} from '../../../core/wire/index.ts'

type Answer<P extends ManagementPath> = Promise<
  Omit<ManagementAnswer<P>, 'observed_at' | 'request_id'>
>

/** Unix seconds. */
export interface TimeRange {
  readonly since: number
  readonly until: number
}

/** The work that an answer includes only on request. */
export interface FurtherWork {
  /** Includes open work, runs, dependencies, admissions, the database and resources. */
  readonly all?: boolean | undefined
  readonly routes?: boolean | undefined
}

/** Selects the work that matches all the members that are given. */
export interface WorkFilter extends FurtherWork {
  readonly kind?: WorkKind | undefined
  readonly name?: string | undefined
  readonly cluster?: string | undefined
  readonly service?: string | undefined
  /** The name of a node. */
  readonly node?: string | undefined
  readonly program?: string | undefined
}

export interface WorkViews {
  summaries(filter: WorkFilter, range: TimeRange, by?: WorkSplit): Answer<'/work'>
  series(filter: WorkFilter, range: TimeRange, by?: WorkSplit): Answer<'/work/series'>
  graph(
    range: TimeRange,
    further?: FurtherWork,
    options?: { readonly withMap?: boolean },
  ): Answer<'/work/graph'>
  /** @param withPrivate Whether the reader may see settings and the actions of operators. */
  changes(range: TimeRange, withPrivate: boolean): Answer<'/work/changes'>
  /**
   * Compares the bad cases of a route, function, queue handler, step or run with its good ones.
   * Other kinds of work have no cases.
   * @param range When the bad cases ended. Good cases may be older.
   * @param mayReadPayloads Whether the reader may see stack frames and the application's
   *   attributes.
   * @param symptom By default, failures are compared if there are enough of them.
   * @param refusedWith The requests that were refused after this exception replace the failures.
   */
  cases(
    subject: WorkSubject,
    range: TimeRange,
    mayReadPayloads: boolean,
    symptom?: 'failed' | 'slow',
    refusedWith?: string,
  ): Promise<CaseComparison>
  resources(): Answer<'/work/resources'>
  moment(range: TimeRange, withPrivate: boolean, further?: FurtherWork): Answer<'/work/moment'>
}
