/** The workload for output streams. One process writes them, and another one reads them. */
import { setTimeout as sleep } from 'node:timers/promises'
import { memoryOperations } from './memory.ts'
import { quantile } from './statistics.ts'

export interface Writing {
  /** When to begin, by {@link nowMs}. The readers have joined by then. */
  readonly startMs: number
  /** The time between two chunks, or 0 for as fast as possible. */
  readonly intervalMs: number
  readonly seconds: number
}

interface Streams {
  start(id: string, writing: Writing): Promise<unknown>
  /** Resolves with the number of chunks that the run has written. */
  result(id: string): Promise<unknown>
  /** Calls `take` for each chunk, and resolves when the run has ended. */
  read(id: string, take: (chunk: string) => unknown): Promise<void>
}

/** All processes of a machine share this clock. */
export const nowMs = (): number => Number(process.hrtime.bigint()) / 1e6

/** Each chunk is the time of its `write`, in about a dozen characters. */
export async function writeChunks(
  { intervalMs, seconds, startMs }: Writing,
  write: (chunk: string) => Promise<void>,
): Promise<number> {
  let count = 0
  for (; nowMs() < startMs + seconds * 1000; count++) {
    const earlyMs = startMs + count * intervalMs - nowMs()
    if (earlyMs > 0) await sleep(earlyMs)
    await write(nowMs().toFixed(2))
  }
  return count
}

export function streamLoad(streams: Streams) {
  return {
    /** The streams are spread evenly over the interval. */
    async start({ ids, ...writing }: Writing & { readonly ids: readonly string[] }): Promise<void> {
      const startOf = (at: number) => writing.startMs + (at * writing.intervalMs) / ids.length
      await Promise.all(
        ids.map((id, at) => streams.start(id, { ...writing, startMs: startOf(at) })),
      )
    },
    async written(ids: readonly string[]): Promise<number> {
      const counts = await Promise.all(ids.map((id) => streams.result(id)))
      return counts.reduce<number>((sum, count) => sum + Number(count), 0)
    },
    async read({
      ids,
      pauseMs = 0,
    }: {
      readonly ids: readonly string[]
      readonly pauseMs?: number
    }) {
      const delaysMs: number[] = []
      let lastMs = 0
      const resumed = sleep(pauseMs)
      const take = (chunk: string) => {
        lastMs = nowMs()
        delaysMs.push(lastMs - Number(chunk))
        return pauseMs > 0 ? resumed : undefined
      }
      await Promise.all(ids.map((id) => streams.read(id, take)))
      const sorted = Float64Array.from(delaysMs).sort()
      const [medianMs, p99Ms] = [quantile(sorted, 0.5), quantile(sorted, 0.99)]
      return { chunks: sorted.length, lastMs, medianMs, p99Ms }
    },
    ...memoryOperations,
  }
}
