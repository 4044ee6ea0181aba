/**
 * The blocks that chains share, each of which knows how many of them are its own.
 *
 * A chain that takes another way after some block goes on in a log of its own, which has the blocks
 * before from the other one. So leaving a chain takes the same time at any height, and a node with
 * a full disk leaves one with each record that it can not store.
 */
import type { Block } from './block.ts'

/** Each look-up may pass through so many logs. */
const DEPTH_MAX = 16

export class BlockLog {
  readonly #base: BlockLog | undefined
  readonly #depth: number
  /** Height of the first block that the base does not have. */
  readonly #start: number
  readonly #blocks: Block[] = []
  /** Heights. */
  readonly #byHash = new Map<string, number>()
  readonly #byTransaction = new Map<string, number>()

  /** @param start of the blocks of `base`, those from this height on are not part of it */
  constructor(base?: BlockLog, start = 0) {
    this.#base = base
    this.#start = start
    this.#depth = base === undefined ? 0 : base.#depth + 1
  }

  get length(): number {
    return this.#start + this.#blocks.length
  }

  at(height: number): Block | undefined {
    return height < this.#start ? this.#base?.at(height) : this.#blocks[height - this.#start]
  }

  heightOfHash(hash: string): number | undefined {
    return this.#byHash.get(hash) ?? this.#inBase(this.#base?.heightOfHash(hash))
  }

  heightOfTransaction(id: string): number | undefined {
    return this.#byTransaction.get(id) ?? this.#inBase(this.#base?.heightOfTransaction(id))
  }

  #inBase(height: number | undefined): number | undefined {
    return height !== undefined && height < this.#start ? height : undefined
  }

  push(block: Block): void {
    this.#blocks.push(block)
    this.#byHash.set(block.block_hash, block.height)
    for (const { transaction_id: id } of block.transactions)
      this.#byTransaction.set(id, block.height)
  }

  /** A log that goes on after the block at a height. */
  upTo(height: number): BlockLog {
    if (this.#base !== undefined && height < this.#start) return this.#base.upTo(height)
    if (this.#depth < DEPTH_MAX) return new BlockLog(this, height + 1)
    const copy = new BlockLog()
    for (let next = 0; next <= height; next++) copy.push(this.at(next) as Block)
    return copy
  }
}
