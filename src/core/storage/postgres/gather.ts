/**
 * Batches many calls into one statement. Calls that arrive while a statement is running go into the
 * next one. The server handles a statement for a hundred messages nearly as fast as one for a
 * single message.
 */
import { isOfOneCall } from '../errors.ts'
import { wasRolledBack } from './postgres-error.ts'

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
  /** Delays the first batch, so that other calls can join it. The default is `queueMicrotask`. */
  readonly defer?: (start: () => void) => unknown
}

interface Waiting<Call, Answer> {
  readonly call: Call
  readonly resolve: (answer: Answer | Promise<Answer>) => void
  readonly reject: (error: unknown) => void
}

export function gathered<Call, Answer>(
  gathering: Gathering<Call, Answer>,
): (call: Call) => Promise<Answer> {
  const line = new Line(gathering)
  return (call) => line.add(call)
}

export class Line<Call, Answer> {
  readonly #gathering: Gathering<Call, Answer>
  #waiting: Waiting<Call, Answer>[] = []
  #isRunning = false

  constructor(gathering: Gathering<Call, Answer>) {
    this.#gathering = gathering
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0
  }

  add(call: Call): Promise<Answer> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ call, resolve, reject })
      this.#start()
    })
  }

  /**
   * Runs the next batch in another way, and rejects if that fails. The calls wait again if the
   * server has rejected the statement. Otherwise they fail too, because they may have taken effect.
   */
  async lend(run: Gathering<Call, Answer>['run']): Promise<void> {
    const batch = this.#next()
    try {
      await answer(batch, run)
    } catch (error) {
      if (wasRolledBack(error)) this.#waiting.unshift(...batch)
      else for (const { reject } of batch) reject(error)
      this.#start()
      throw error
    }
  }

  #start(): void {
    if (this.#isRunning) return
    this.#isRunning = true
    const { defer = queueMicrotask } = this.#gathering
    defer(() => void this.#runAll())
  }

  async #runAll(): Promise<void> {
    while (this.#waiting.length > 0) await this.#settle(this.#next())
    this.#isRunning = false
  }

  #next(): Waiting<Call, Answer>[] {
    const { weightMax, weightOf } = this.#gathering
    const waiting = this.#waiting
    let weight = 0
    const end = waiting.findIndex(({ call }, index) => {
      weight += weightOf(call)
      return index > 0 && weight > weightMax
    })
    this.#waiting = end === -1 ? [] : waiting.slice(end)
    return end === -1 ? waiting : waiting.slice(0, end)
  }

  async #settle(batch: readonly Waiting<Call, Answer>[]): Promise<void> {
    try {
      await answer(batch, this.#gathering.run)
    } catch (error) {
      // Retry the calls one by one, so that a call that the server rejects does not fail the
      // others. If the server is unreachable, they all fail.
      if (batch.length > 1 && isOfOneCall(error)) for (const one of batch) await this.#settle([one])
      else for (const { reject } of batch) reject(error)
    }
  }
}

async function answer<Call, Answer>(
  batch: readonly Waiting<Call, Answer>[],
  run: Gathering<Call, Answer>['run'],
): Promise<void> {
  const answers = await run(batch.map(({ call }) => call))
  for (const [index, { resolve }] of batch.entries()) resolve(answers[index] as Answer)
}
