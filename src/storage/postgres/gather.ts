/**
 * Makes one statement of many calls: those that come while the one before is on its way go
 * together. A server takes a statement for a hundred messages nearly as fast as one for a single
 * message.
 */
import { StorageError } from '../errors.ts'

export interface Gathering<Call, Answer> {
  /**
   * Does all of them or none.
   * @returns the answers in the order of the calls. The next statement does not wait for one that
   *   is a promise
   */
  run(calls: readonly Call[]): Promise<readonly (Answer | Promise<Answer>)[]>
  /** A statement has as many calls as weigh no more than this together, and one in any case. */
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
      // One that the server refuses must not spoil the others. A server that is away refuses all.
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
      // What comes in the same turn goes along.
      queueMicrotask(() => void runAll())
    })
}
