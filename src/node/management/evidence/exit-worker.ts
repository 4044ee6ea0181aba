/** The thread of exit-thread.ts. It has its own connection, and ends with its process. */
import { workerData } from 'node:worker_threads'
import { adding, type BucketWrite, namespaceOf } from './buckets.ts'

export interface ExitWrites {
  readonly url: string
  readonly cluster: string
  readonly node: string
  readonly writes: readonly BucketWrite[]
  /** Unix seconds. */
  readonly now: number
  /** The thread sets it to 1 when it has loaded its code, and to 2 when it has ended. */
  readonly signal: Int32Array
}

async function write({ now, signal, writes, ...place }: ExitWrites): Promise<void> {
  function reach(stage: 1 | 2): void {
    Atomics.store(signal, 0, stage)
    Atomics.notify(signal, 0)
  }
  try {
    const { openClusterPairs } = await import('../../storage/postgres/cluster-pairs.ts')
    reach(1)
    const pairsOf = await openClusterPairs(place)
    for (const one of writes)
      await pairsOf(namespaceOf(one.shelf)).update(one.key, adding(one, now))
  } finally {
    reach(2)
  }
}

// The process is exiting, so a failure cannot be reported.
write(workerData).catch(() => {})
