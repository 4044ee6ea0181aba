/** One wait of a generated chain. */
import type { Node } from '../../../../src/index.ts'

export interface Stage {
  /** The node of the link's function, and the node of whatever holds it up. */
  readonly here: Node
  readonly there: Node
  readonly name: string
  /** Calls the link before this one. */
  inner(node: Node): Promise<unknown>
  /** Repeats some work, one at a time. */
  repeat(work: () => Promise<unknown>): void
  isBroken(): boolean
}

export type Link = (stage: Stage) => () => Promise<unknown>
