/** Shows the end of a job's output, and follows it while the job is open. */
import { type Signal, useSignal } from '@preact/signals'
import { useEffect } from 'preact/hooks'
import type { JobOutput } from '../../../src/core/wire/monitoring/management-jobs.ts'
import { outputText } from '../../../src/core/wire/monitoring/output-text.ts'
import { ask } from '../data/api.ts'
import { isPaused } from '../data/updates.ts'
import { visible } from '../words.ts'
import { Copy } from './command.tsx'
import { Lines, type QueueProps } from './job-parts.tsx'

interface OutputProps extends QueueProps {
  readonly id: string
  /** It changes when the job is retried, and its output is then followed again. */
  readonly endedAt: number | null
}

interface Shown extends Pick<JobOutput, 'after' | 'chunks' | 'revision'> {
  /** Whether earlier chunks have been left out. */
  readonly isCut: boolean
  readonly problem?: string
}

const NOTHING: Shown = { after: 0, revision: 0, chunks: [], isCut: false }
const CHARACTERS_MAX = 100_000
const POLL_MS = 500
const RETRY_MS = 5_000

export function Output({ cluster, endedAt, id, name }: OutputProps) {
  const shown = useSignal(NOTHING)
  useEffect(() => {
    const stop = new AbortController()
    void follow(shown, { cluster, name, id }, stop.signal)
    return () => stop.abort()
  }, [cluster, name, id, endedAt])
  const { chunks, isCut, problem } = shown.value
  if (chunks.length === 0 && problem === undefined) return null
  const text = outputText(chunks)
  return (
    <section class="output">
      <div class="head">
        <h2>Output</h2>
        <span class="faint">
          {isCut ? 'Only the end is shown.' : <Copy label="Output">{text}</Copy>}
        </span>
      </div>
      {problem !== undefined && <p class="quiet">{visible(problem)}</p>}
      {chunks.length > 0 && <Lines text={text} />}
    </section>
  )
}

async function follow(shown: Signal<Shown>, parts: Record<string, string>, signal: AbortSignal) {
  for (let waitMs = 0; !signal.aborted; await new Promise((done) => setTimeout(done, waitMs))) {
    const before = shown.peek()
    const { after, revision } = before
    waitMs = POLL_MS
    if (document.hidden || (isPaused.peek() && before !== NOTHING)) continue
    try {
      const question = { parts, query: { after, revision }, signal }
      const page = await ask('/queues/{cluster}/{name}/jobs/{id}/output', question)
      // A rewind may reach behind the chunks that have been left out.
      const startsOver = page.rewind !== null && before.isCut
      shown.value = startsOver ? NOTHING : withPage(before, page)
      if (page.end !== null && !startsOver) return
      if (page.after !== after) waitMs = 0
    } catch (error) {
      if (!signal.aborted) shown.value = { ...before, problem: (error as Error).message }
      waitMs = RETRY_MS
    }
  }
}

function withPage(before: Shown, { after, chunks, revision, rewind }: JobOutput): Shown {
  const all = [...before.chunks.filter(({ offset }) => offset <= (rewind ?? offset)), ...chunks]
  let characters = 0
  const left = all.findLastIndex(({ json }) => {
    characters += json.length
    return characters > CHARACTERS_MAX
  })
  return { after, revision, chunks: all.slice(left + 1), isCut: before.isCut || left !== -1 }
}
