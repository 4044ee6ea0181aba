import { useMemo } from 'react'
import type { Cancel } from '../../core/base/index.ts'
import type { OutputView } from './hooks-api.ts'
import type { Provided } from './use-client.ts'
import { useLive, type Views } from './use-live.ts'

const OUTPUT: Views<OutputView<unknown>> = {
  initial: { chunks: [], state: undefined, reason: undefined, error: undefined },
}

export function useOutput(
  provided: Provided,
  queue: string,
  id: string | null | undefined,
): OutputView<unknown> {
  const key = id === null || id === undefined ? undefined : JSON.stringify([queue, id])
  // biome-ignore lint/correctness/useExhaustiveDependencies: It lasts as long as the hook's state.
  const received = useMemo(() => new ReceivedChunks(), [provided.target, key])
  return useLive(provided, key, OUTPUT, async ({ client, signal, update }) => {
    const { timers } = provided.target.env()
    let cancelRender: Cancel | undefined
    const render = (end?: Partial<OutputView<unknown>>): void => {
      cancelRender?.()
      cancelRender = undefined
      update(() => ({ ...OUTPUT.initial, chunks: [...received.values], ...end }))
    }
    // The component may have been hidden before its last chunks were rendered.
    if (received.offset > 0) update(() => ({ chunks: [...received.values] }))
    const events = client.job(queue, id as string).output({ after: received.offset, signal })
    try {
      for await (const event of events) {
        if (event.type === 'end') return render({ state: event.state, reason: event.error })
        if (event.type === 'chunk') received.add(event.offset, event.value)
        else received.rewind(event.offset)
        // The chunks of one page share a render, because each render copies the whole list.
        cancelRender ??= timers.after(0, render)
      }
    } finally {
      if (cancelRender !== undefined) render()
    }
  })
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
