/** Names the nodes and times that an answer lacks. It shows nothing for a complete answer. */
import { gapSentences } from '../../../src/core/wire/monitoring/gap-display.ts'
import type { Gaps } from '../../../src/core/wire/monitoring/management-gaps.ts'
import { now } from '../data/fabric.ts'
import { clock, visible } from '../words.ts'

export function GapNotice({ answer }: { readonly answer: unknown }) {
  const sentences = gapSentences((answer ?? {}) as Gaps, (time) => clock(time, now.value, true))
  if (sentences.length === 0) return null
  return <p class="warn gaps">{sentences.map((one) => visible(one)).join(' ')}</p>
}
