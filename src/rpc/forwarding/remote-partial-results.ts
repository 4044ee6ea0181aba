/**
 * Partial results of a call between nodes. They travel as answers do, under ids of their own, and
 * room for more returns the same way: a node on the way passes both on, whatever implementation or
 * release it is of. Only the two ends know what they are.
 */
import type { Cancel } from '../../base/index.ts'
import { RawJson, scanArray, sliceAt } from '../../wire/index.ts'
import type { Progress, Reporter } from '../execution/partial-results.ts'

/** Parts that a node takes ahead for a caller. */
export const PARTS_AHEAD = 100

const PARTS = ':parts'
const ROOM = ':room'

/** The id under which the parts of a call travel. */
export function partsId(requestId: string): string {
  return requestId + PARTS
}

/** The id under which its caller's node answers how many it has taken. */
export function roomId(requestId: string): string {
  return requestId + ROOM
}

/** Undefined: it is the id of an ordinary answer. */
export function reportIn(
  id: string,
): { readonly kind: 'parts' | 'room'; readonly requestId: string } | undefined {
  if (id.endsWith(PARTS)) return { kind: 'parts', requestId: id.slice(0, -PARTS.length) }
  if (id.endsWith(ROOM)) return { kind: 'room', requestId: id.slice(0, -ROOM.length) }
  return undefined
}

/**
 * @param first number of the first of them.
 * @param isLast no more will come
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
 * Takes the parts of a call on another node, and hands them on as fast as the caller takes them.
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
   * @param failed called when a part can not be handed on: the caller has gone, or the way to it is
   *   too narrow
   */
  constructor(reporter: Reporter, failed: (error: Error) => void) {
    this.#reporter = reporter
    this.#failed = failed
  }

  /** @param room answers how many were taken; null: nobody wants more */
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

  /** Ends the function where the way passes on no cancellation. */
  abandon(): void {
    this.#stop?.()
  }

  /** Resolves when the caller has all parts. Rejects if some were lost, or nobody wants them. */
  async finished(): Promise<void> {
    await this.#handedOn
    if (!this.#isWhole || !this.#hasEnded)
      throw new Error('partial results were lost on the way; the function has ended')
  }
}
