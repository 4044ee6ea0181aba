/** What `/investigation`, `/work/open` and `/release` need from a node. */
import type {
  Investigation,
  OpenWorkRow,
  ReleaseCheck,
  ReleaseQuestion,
  WorkKind,
} from '../../../core/wire/index.ts'

/** Without a problem and a name, it asks for the first problem. */
export interface InvestigationQuestion {
  readonly problem?: string | undefined
  readonly kind?: WorkKind | undefined
  /** Without a kind, it may also be the id of a problem or of a run. */
  readonly name?: string | undefined
  /** It is needed if several services have a route of that name. */
  readonly service?: string | undefined
  /** One run of that workflow, or one job of that queue. */
  readonly id?: string | undefined
  /** The onset, in Unix seconds. */
  readonly since?: number | undefined
}

export interface ReaderRights {
  readonly changes: boolean
  readonly payloads: boolean
  readonly profiles: boolean
}

export interface InvestigationViews {
  /** Rejects with `RequestRefusal` if the subject is unknown or ambiguous. */
  investigate(question: InvestigationQuestion, rights: ReaderRights): Promise<Investigation>
  openWork(filter: Partial<Pick<OpenWorkRow, 'kind' | 'name' | 'node'>>): Promise<{
    readonly asked: number
    readonly answered: number
    readonly open: readonly OpenWorkRow[]
    readonly omitted: number
    readonly is_partial: boolean
  }>
  checkRelease(question: ReleaseQuestion, rights: ReaderRights): Promise<ReleaseCheck>
}
