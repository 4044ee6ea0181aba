/** Tells the reader which nodes and times an answer lacks. */
import { type Gaps, gapSentences } from '../../../core/wire/index.ts'
import { notice } from './remark.ts'
import { localTime } from './table.ts'

export function gapLines(body: object): string[] {
  return gapSentences(body as Gaps, localTime)
}

export function noticeGaps(body: object): void {
  const lines = gapLines(body)
  if (lines.length > 0) notice(...lines)
}
