/** What one attempt of a job or of a step writes to. */

import { describeThrown } from '../../../core/base/index.ts'
import { DeliveryEndedError } from '../../../core/client/errors.ts'
import { encodeJson, encodeValidated } from '../../../core/wire/browser.ts'
import { OUTPUT_CHUNK_CHARACTERS_MAX } from '../../wire/browser.ts'
import { problemText } from '../problem-texts.ts'
import type { DeliveryOutput, WritingAttempt } from './delivery-output.ts'
import { JobOutputError, type OutputWriter } from './output-api.ts'

/** The members of `ContractChecks` that a writer needs. */
export interface OutputChecks {
  readonly pending: Promise<unknown> | undefined
  writing(
    queue: string,
    chunk: unknown,
    write: (chunk: unknown) => Promise<void> | undefined,
  ): Promise<void> | undefined
}

interface OutputSource {
  readonly queue: string
  readonly checks: OutputChecks | undefined
  /** It is created by its first use, because most jobs have no output. */
  readonly deliveryOutput: DeliveryOutput
  warn(problem: string): void
}

const WRITTEN = Promise.resolve()

export class AttemptOutput implements WritingAttempt {
  readonly #source: OutputSource
  readonly #steps: number | undefined
  #hasBegun = false
  #hasEnded = false
  #warnsOfLateChunk = false
  #refusal: { readonly error: unknown } | undefined
  #rejection: Promise<never> | undefined
  #lateRejection: Promise<never> | undefined
  /** The flush that the latest chunk waits for, if any, and the promise that its writer got. */
  #flush: Promise<void> | undefined
  #stored: Promise<void> | undefined
  #isUsed = false
  id: number | undefined

  /** @param steps For a step, the number of lists of records that its run has stored. */
  constructor(source: OutputSource, steps?: number) {
    this.#source = source
    this.#steps = steps
  }

  get writer(): OutputWriter {
    return { write: (chunk) => this.#write(chunk) }
  }

  /** Whether another attempt would be refused too, whatever error this one has ended with. */
  get isRefusedForGood(): boolean {
    const error = this.#refusal?.error ?? (this.#hasBegun && this.#source.deliveryOutput.failure)
    return error instanceof JobOutputError
  }

  /** Takes back the chunks of an earlier attempt that has been kept, if there is one. */
  replace(earlier: number | undefined): void {
    if (earlier === undefined) return
    this.#isUsed = true
    void this.#source.deliveryOutput.discard({ id: earlier })
  }

  /** Refuses further chunks. Returns whether the attempt must now be kept or discarded. */
  end(): boolean {
    this.#hasEnded = true
    return this.#isUsed
  }

  /** Ends an attempt that has succeeded, and whose output should therefore be whole. */
  complete(): boolean {
    this.#warnsOfLateChunk = true
    return this.end()
  }

  /** Resolves when all chunks are stored, and rejects if one was refused or cannot be stored. */
  async keep(): Promise<void> {
    const { checks, deliveryOutput } = this.#source
    await checks?.pending
    await deliveryOutput.confirm()
    this.#throwIfFailed()
  }

  /** Takes the chunks back. If that fails, the queue does it when the delivery has ended. */
  async discard(): Promise<void> {
    await this.#source.checks?.pending
    await this.#source.deliveryOutput.discard(this)
  }

  /**
   * A caller need not await the promise, because `keep` reports the same error. Chunks with the
   * same outcome share their promise, which would be far larger than a token.
   */
  #write(chunk: unknown): Promise<void> {
    if (this.#hasEnded) return this.#refuseLate()
    if (this.#rejection !== undefined) return this.#rejection
    this.#isUsed = true
    try {
      const { checks, queue } = this.#source
      const add = (kept: unknown) => this.#add(kept)
      const waiting = checks === undefined ? add(chunk) : checks.writing(queue, chunk, add)
      if (waiting !== this.#stored) waiting?.catch(this.#refuse)
      return waiting ?? WRITTEN
    } catch (error) {
      this.#refuse(error)
      this.#rejection = rejected(error)
      return this.#rejection
    }
  }

  readonly #refuse = (error: unknown): void => {
    this.#refusal ??= { error }
  }

  #refuseLate(): Promise<never> {
    if (this.#warnsOfLateChunk) this.#source.warn(problemText('wrote output too late'))
    this.#warnsOfLateChunk = false
    this.#lateRejection ??= rejected(
      new DeliveryEndedError('a chunk was written after its attempt had ended'),
    )
    return this.#lateRejection
  }

  #add(chunk: unknown): Promise<void> | undefined {
    const { deliveryOutput } = this.#source
    this.#throwIfFailed()
    const json = encoded(chunk)
    if (!this.#hasBegun) deliveryOutput.begin(this, this.#steps)
    this.#hasBegun = true
    const flush = deliveryOutput.add(this, json)
    if (flush !== this.#flush) {
      this.#flush = flush
      this.#stored = flush?.then(() => this.#throwIfFailed())
      this.#stored?.catch(this.#refuse)
    }
    return this.#stored
  }

  #throwIfFailed(): void {
    if (this.#refusal !== undefined) throw this.#refusal.error
    const { failure } = this.#source.deliveryOutput
    if (failure !== undefined) throw failure
  }
}

function rejected(error: unknown): Promise<never> {
  const promise = Promise.reject(error)
  promise.catch(() => {})
  return promise
}

/** @throws {JobOutputError} If the chunk is too large or is not JSON. */
function encoded(chunk: unknown): string {
  let json: string
  try {
    // Half of a surrogate pair stays as it is, because the next chunk may have the other half.
    json = typeof chunk === 'string' ? JSON.stringify(chunk) : encodeValidated(encodeJson, chunk)
  } catch (cause) {
    const problem = problemText('chunk is not JSON', describeThrown(cause).message)
    throw new JobOutputError(problem, { cause })
  }
  // Only raw JSON has line breaks, and they are white space there.
  if (json.length <= OUTPUT_CHUNK_CHARACTERS_MAX) return json.replace(/[\n\r]/g, ' ')
  throw new JobOutputError(
    problemText('chunk is too large', json.length, OUTPUT_CHUNK_CHARACTERS_MAX),
  )
}
