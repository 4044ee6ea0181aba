/**
 * A result that arrives in parts. You can iterate over the parts and await the final result. The
 * source is told how many parts have been consumed, so that it can limit how far it runs ahead of
 * the loop.
 */
export interface ResultStream<Part = unknown, Result = unknown>
  extends AsyncIterableIterator<Part, undefined> {
  /**
   * The return value of the function. Once you access this property, parts are dropped unless a
   * loop is already reading them.
   */
  readonly result: Promise<Result>
  next(): Promise<IteratorResult<Part, undefined>>
  /**
   * Cancels the function if it is still running. A `break` in a `for await` loop calls this method.
   */
  return(): Promise<IteratorResult<Part, undefined>>
}

interface ResultSource {
  /**
   * @param count The total number of parts consumed so far.
   * @param isEmpty True if no other part is buffered.
   */
  taken(count: number, isEmpty: boolean): void
  /** Called when the consumer wants no more parts. */
  cancel(): void
}

interface Reader<Part> {
  resolve(result: IteratorResult<Part, undefined>): void
  reject(error: unknown): void
}

const DONE = { done: true, value: undefined } as const

/**
 * A result stream together with the methods by which its source delivers the parts and the outcome.
 */
export class ResultInbox<Part = unknown, Result = unknown> implements ResultStream<Part, Result> {
  readonly #source: ResultSource
  readonly #parts: Part[] = []
  readonly #readers: Reader<Part>[] = []
  readonly #result = Promise.withResolvers<Result>()
  #taken = 0
  #hasReader = false
  #hasEnded = false
  #failure: { readonly error: unknown } | undefined
  #isResultWanted = false
  #dropped = 0

  constructor(source: ResultSource) {
    this.#source = source
    // Prevents an unhandled rejection when the consumer only iterates and gets the error from the
    // loop.
    this.#result.promise.catch(() => {})
  }

  get result(): Promise<Result> {
    this.#isResultWanted = true
    if (!this.#hasReader) for (const _ of this.#parts.splice(0)) this.#drop()
    return this.#result.promise
  }

  put(part: Part): void {
    if (this.#hasEnded) return
    const reader = this.#readers.shift()
    if (reader !== undefined) {
      this.#take()
      reader.resolve({ done: false, value: part })
    } else if (this.#isResultWanted && !this.#hasReader) this.#drop()
    else this.#parts.push(part)
  }

  finish(result: Result): void {
    this.#result.resolve(result)
    this.#end()
  }

  fail(error: unknown): void {
    this.#result.reject(error)
    if (this.#hasEnded) return
    this.#failure = { error }
    this.#end()
  }

  next(): Promise<IteratorResult<Part, undefined>> {
    this.#hasReader = true
    if (this.#dropped > 0) {
      return Promise.reject(
        new Error(
          `${this.#dropped} parts were dropped because 'result' was read first; begin the loop before that`,
        ),
      )
    }
    if (this.#parts.length > 0) {
      const value = this.#parts.shift() as Part
      this.#take()
      return Promise.resolve({ done: false, value })
    }
    if (!this.#hasEnded)
      return new Promise((resolve, reject) => this.#readers.push({ resolve, reject }))
    const failure = this.#failure
    this.#failure = undefined
    return failure === undefined ? Promise.resolve(DONE) : Promise.reject(failure.error)
  }

  return(): Promise<IteratorResult<Part, undefined>> {
    this.#parts.length = 0
    this.#failure = undefined
    if (!this.#hasEnded) {
      this.#end()
      this.#source.cancel()
    }
    return Promise.resolve(DONE)
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  #end(): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    const [first, ...others] = this.#readers.splice(0)
    const failure = this.#failure
    if (first !== undefined && failure !== undefined) {
      this.#failure = undefined
      first.reject(failure.error)
    } else first?.resolve(DONE)
    for (const { resolve } of others) resolve(DONE)
  }

  #take(): void {
    this.#taken++
    this.#source.taken(this.#taken, this.#parts.length === 0)
  }

  #drop(): void {
    this.#dropped++
    this.#take()
  }
}
