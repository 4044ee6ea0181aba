/**
 * Batches many calls into one statement. Calls that arrive while a statement is running go into the
 * next one. The server handles a statement for a hundred messages nearly as fast as one for a
 * single message.
 */
import { StorageError } from '../errors.ts'

export interface Gathering<Call, Answer> {
  /**
   * Runs a batch of calls atomically.
   * @returns The results, in the order of the calls. If a result is a promise, the next batch does
   *   not wait for it.
   */
  run(calls: readonly Call[]): Promise<readonly (Answer | Promise<Answer>)[]>
  /**
   * The maximum total weight of the calls in one batch. A batch always contains at least one call.
   */
  readonly weightMax: number
  weightOf(call: Call): number
}

interface Waiting<Call, Answer> {
  readonly call: Call
  readonly resolve: (answer: Answer | Promise<Answer>) => void
  readonly reject: (error: unknown) => void
}

export function gathered<Call, Answer>(
  gathering: Gathering<Call, Answer>,
): (call: Call) => Promise<Answer> {
  const { run, weightMax, weightOf } = gathering
  let waiting: Waiting<Call, Answer>[] = []
  let isRunning = false

  function next(): Waiting<Call, Answer>[] {
    let weight = 0
    const end = waiting.findIndex(({ call }, index) => {
      weight += weightOf(call)
      return index > 0 && weight > weightMax
    })
    const batch = end === -1 ? waiting : waiting.slice(0, end)
    waiting = end === -1 ? [] : waiting.slice(end)
    return batch
  }

  async function settle(batch: readonly Waiting<Call, Answer>[]): Promise<void> {
    try {
      const answers = await run(batch.map(({ call }) => call))
      for (const [index, { resolve }] of batch.entries()) resolve(answers[index] as Answer)
    } catch (error) {
      // Retry the calls one by one, so that a call that the server rejects does not fail the
      // others. If the server is unreachable, they all fail.
      const isOfOne = !(error instanceof StorageError) || error.code === 'storage_unfit'
      if (batch.length > 1 && isOfOne) for (const one of batch) await settle([one])
      else for (const { reject } of batch) reject(error)
    }
  }

  async function runAll(): Promise<void> {
    while (waiting.length > 0) await settle(next())
    isRunning = false
  }

  return (call) =>
    new Promise((resolve, reject) => {
      waiting.push({ call, resolve, reject })
      if (isRunning) return
      isRunning = true
      // Defer the start, so that other calls made in the same tick join the batch.
      queueMicrotask(() => void runAll())
    })
}
