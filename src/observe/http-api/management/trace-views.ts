/** What `/traces` and whole timelines need from a node. */
import type {
  CallSpan,
  FabricLogLine,
  Gaps,
  MissingEvidence,
  TapCursor,
  TappedWork,
  TracedWork,
  TraceFilter,
  TraceList,
} from '../../../core/wire/index.ts'
import type { LogsCaller } from './log-views.ts'

/** A filter with attributes rejects with `RequestRefusal` if no node shows them to the caller. */
export interface TraceViews {
  list(filter: TraceFilter, limit: number, caller: LogsCaller): Promise<TraceList>
  /** @param after The cursors of the previous answer, by node id. */
  tap(
    filter: TraceFilter,
    after: Readonly<Record<string, TapCursor>>,
    caller: LogsCaller,
  ): Promise<TappedWork>
  /** @param id That of a trace, its first eight digits, or that of any work in it. */
  whole(id: string, caller: LogsCaller): Promise<WholeTrace | UnknownTrace>
}

export interface UnknownTrace extends Gaps {
  readonly missing?: readonly MissingEvidence[]
}

export interface WholeTrace extends UnknownTrace {
  readonly trace_id: string
  readonly work: TracedWork
  readonly spans: readonly CallSpan[]
  readonly lines: readonly FabricLogLine[]
  readonly good?: TracedWork
  readonly others?: readonly TracedWork[]
}
