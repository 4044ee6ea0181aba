import { useMemo } from 'react'
import type { Job, JobOwner } from '../../client.ts'
import type { Cancel, LiteEnv } from '../../core/base/index.ts'
import { JobNotFoundError } from '../../jobs/client/job-errors.ts'
import { isOpenJob } from '../../jobs/wire/browser.ts'
import type { OutputView } from './hooks-api.ts'
import type { Provided } from './use-client.ts'
import { type Feed, useLive, type Views } from './use-live.ts'

export type FollowedJob = [
  queue: string,
  id: string | null | undefined,
  owner?: JobOwner | undefined,
]

const OUTPUT: Views<OutputView<unknown>> = {
  initial: { chunks: [], state: undefined, reason: undefined, error: undefined },
}

export function useOutput(
  provided: Provided,
  [queue, id, owner]: FollowedJob,
): OutputView<unknown> {
  const key = id === null || id === undefined ? undefined : JSON.stringify([queue, id, owner?.user])
  // biome-ignore lint/correctness/useExhaustiveDependencies: It lasts as long as the hook's state.
  const received = useMemo(() => new ReceivedChunks(), [provided.target, key])
  return useLive(provided, key, OUTPUT, async (feed) => {
    const { client, signal, update } = feed
    const job = client.job(queue, id as string, owner)
    const read = () => readToEnd(job, received, feed, provided.target.env())
    // The component may have been hidden before its last chunks were rendered.
    if (received.offset > 0) update(() => ({ chunks: [...received.values] }))
    for (;;) {
      await read()
      for await (const { state } of job.watch({ pastEnd: true, signal })) {
        if (isOpenJob(state)) break
        // A short job may have begun and ended since the last read.
        if (state !== 'unknown') await read()
      }
      update(({ chunks }) => ({ ...OUTPUT.initial, chunks }))
    }
  })
}

/** If another job has taken the id, the node rewinds the reader to the start of that job. */
async function readToEnd(
  job: Job,
  received: ReceivedChunks,
  { signal, update }: Feed<OutputView<unknown>, unknown>,
  { timers }: LiteEnv,
): Promise<void> {
  let cancelRender: Cancel | undefined
  const render = (end?: Partial<OutputView<unknown>>): void => {
    const hasChanged = cancelRender !== undefined
    cancelRender?.()
    cancelRender = undefined
    update(({ chunks }) => ({
      ...OUTPUT.initial,
      chunks: hasChanged ? [...received.values] : chunks,
      ...end,
    }))
  }
  try {
    for await (const event of job.output({ after: received.offset, signal })) {
      if (event.type === 'end') return render({ state: event.state, reason: event.error })
      if (event.type === 'chunk') received.add(event.offset, event.value)
      else received.rewind(event.offset)
      // The chunks of one page share a render, because each render copies the whole list.
      cancelRender ??= timers.after(0, render)
    }
  } catch (error) {
    if (cancelRender !== undefined) render()
    if (!(error instanceof JobNotFoundError)) throw error
    // A whole output stays on the page when its queue no longer keeps it.
    update(({ state }) => (state === undefined ? { error } : {}))
  }
}

class ReceivedChunks {
  readonly #offsets: number[] = []
  readonly values: unknown[] = []
  /** The offset of the latest event. */
  offset = 0

  add(offset: number, value: unknown): void {
    this.offset = offset
    this.#offsets.push(offset)
    this.values.push(value)
  }

  rewind(offset: number): void {
    this.offset = offset
    this.#offsets.length = this.#offsets.findLastIndex((one) => one <= offset) + 1
    this.values.length = this.#offsets.length
  }
}
