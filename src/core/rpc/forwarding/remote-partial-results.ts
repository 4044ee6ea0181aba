/**
 * Partial results of a call between nodes. They are sent as ordinary answers under their own ids,
 * and their acknowledgements return in the same way. An intermediate node therefore relays both,
 * whatever its implementation or release. Only the two ends know what these messages are.
 */
import type { Cancel } from '../../base/index.ts'
import { RawJson, scanArray, sliceAt } from '../../wire/index.ts'
import type { Progress, Reporter } from '../execution/partial-results.ts'

/** How many parts a node accepts ahead of those that its caller has consumed. */
export const PARTS_AHEAD = 100

const PARTS = ':parts'
const ROOM = ':room'

/** Returns the id under which the parts of a call are sent. */
export function partsId(requestId: string): string {
  return requestId + PARTS
}

/** Returns the id under which the caller's node acknowledges how many parts it has consumed. */
export function roomId(requestId: string): string {
  return requestId + ROOM
}

/**
 * Parses the id of a parts message or of its acknowledgement. Returns undefined for the id of an
 * ordinary answer.
 */
export function reportIn(
  id: string,
): { readonly kind: 'parts' | 'room'; readonly requestId: string } | undefined {
  if (id.endsWith(PARTS)) return { kind: 'parts', requestId: id.slice(0, -PARTS.length) }
  if (id.endsWith(ROOM)) return { kind: 'room', requestId: id.slice(0, -ROOM.length) }
  return undefined
}

/**
 * Encodes a report of partial results.
 * @param first The index of the first of these parts.
 * @param isLast Whether this is the final report.
 */
export function partsText(
  first: number,
  parts: readonly string[],
  progress: Progress | undefined,
  isLast: boolean,
): RawJson {
  return new RawJson(
    `{"first":${first},"last":${isLast},"progress":${JSON.stringify(progress ?? null)},"parts":[${parts.join(',')}]}`,
  )
}

/**
 * Receives the parts of a call that runs on another node, and passes them on as fast as the caller
 * consumes them.
 */
export class PartialResultReceiver {
  readonly #reporter: Reporter
  readonly #failed: (error: Error) => void
  #received = 0
  #isWhole = true
  #hasEnded = true
  #handedOn: Promise<void> = Promise.resolve()
  #stop: Cancel | undefined

  /**
   * @param failed Called if a part cannot be passed on, because the caller has disconnected or the
   *   part is too large for the route to it.
   */
  constructor(reporter: Reporter, failed: (error: Error) => void) {
    this.#reporter = reporter
    this.#failed = failed
  }

  /**
   * @param room Sends the acknowledgement: the number of parts consumed, or null if no more are
   *   wanted.
   */
  receive({ text }: RawJson, room: (taken: number | null) => void): void {
    const member = (name: string): string => sliceAt(text, [name]) ?? 'null'
    const list = member('parts')
    const parts: RawJson[] = []
    scanArray(list, 0, (start, end) => void parts.push(new RawJson(list.slice(start, end))))
    const first = Number(member('first'))
    this.#isWhole &&= first === this.#received
    this.#received = first + parts.length
    this.#hasEnded = member('last') === 'true'
    const stop = (): void => room(null)
    this.#stop = stop
    const progress = JSON.parse(member('progress')) as Progress | null
    if (progress !== null) this.#reporter.progress(progress)
    if (parts.length === 0) return
    const taken = this.#received
    this.#handedOn = this.#handedOn.then(async () => {
      for (const part of parts) await this.#reporter.part(part)
      room(taken)
    })
    this.#handedOn.catch(this.#failed)
  }

  /**
   * Stops the remote function by refusing further parts. This is for routes that do not relay
   * cancellations.
   */
  abandon(): void {
    this.#stop?.()
  }

  /**
   * Resolves when the caller has received all parts. Rejects if some were lost, or if the caller no
   * longer wants them.
   */
  async finished(): Promise<void> {
    await this.#handedOn
    if (!this.#isWhole || !this.#hasEnded)
      throw new Error('partial results were lost in transit; the function has ended')
  }
}
