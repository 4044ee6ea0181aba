/** The latest chunks of a job, from which its live readers are served before they are stored. */
import type { ChunkBatch } from './output-marks.ts'

/** A reader that is further behind than either limit reads from the storage. */
const CHARACTERS_MAX = 200_000
const KEPT_MS = 2_000
/** About what a line costs in memory, besides its text. */
const LINE_OVERHEAD = 32

interface RecentBatch extends ChunkBatch {
  readonly characters: number
  readonly addedMs: number
}

export class RecentChunks {
  /** In the order of their offsets, perhaps with gaps. */
  #batches: RecentBatch[] = []
  #characters = 0

  /** Ignores a batch that comes after a later one. */
  add(after: number, text: string, nowMs: number): void {
    if (after <= (this.#batches.at(-1)?.after ?? 0)) return
    const lines = text.split('\n')
    const characters = text.length + lines.length * LINE_OVERHEAD
    this.#batches.push({ after, lines, characters, addedMs: nowMs })
    this.#characters += characters
    while (this.#characters > CHARACTERS_MAX) this.#dropOldest()
  }

  /** Returns the batches from the one that may have the chunk after this offset. */
  from(offset: number): readonly ChunkBatch[] {
    const first = this.#batches.findLastIndex(({ after }) => after <= offset)
    return first === -1 ? [] : this.#batches.slice(first)
  }

  expire(nowMs: number): void {
    while ((this.#batches[0]?.addedMs ?? nowMs) < nowMs - KEPT_MS) this.#dropOldest()
  }

  clear(): void {
    this.#batches = []
    this.#characters = 0
  }

  #dropOldest(): void {
    this.#characters -= (this.#batches.shift() as RecentBatch).characters
  }
}
