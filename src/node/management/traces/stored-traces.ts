/** Answers the questions about traces for the processes that have left their spans in a storage. */
import type { MissingEvidence } from '../../../core/wire/index.ts'
import type { EarlierProcess } from '../evidence/earlier-processes.ts'
import type { StoredReading } from '../evidence/stored-evidence.ts'
import type { OwnTraces } from './own-traces.ts'

export interface StoredAnswers<Answer> {
  readonly processes: readonly (EarlierProcess & { readonly answer: Answer })[]
  readonly missing: readonly MissingEvidence[]
}

/** @param showsDetails Whether this node would show the details of its own spans. */
export function storedAnswers<Answer>(
  { contents, missing }: StoredReading,
  own: OwnTraces,
  showsDetails: boolean,
  answer: (traces: OwnTraces, showsDetails: boolean) => Answer,
): StoredAnswers<Answer> {
  const processes = contents.map(({ process, right, spans }) => {
    const traces = own.over(spans, { node_id: process.node_id, node: process.name })
    return { ...process, answer: answer(traces, showsDetails && right === 'details') }
  })
  return { processes, missing }
}
