/**
 * Decides which node judges which subject. A cluster has a few judges, so that a busy node sends a
 * bounded number of batches. Both the judges and each subject's owner among them are chosen by
 * rendezvous hashing (Thaler and Ravishankar 1998), so nodes agree without coordination, and few
 * subjects move when a node comes or goes.
 */
import { hash64, mixed32 } from '../../../core/base/index.ts'
import type { WorkSubject } from '../../../core/wire/index.ts'

const JUDGES_MAX = 8

interface Judge {
  readonly id: string
  readonly hash: number
}

export class Judges {
  /** Equal on two nodes if they have chosen the same judges. */
  readonly digest: number
  readonly ids: readonly string[]
  readonly #judges: readonly Judge[]

  /** @param candidates The ids of the cluster's reachable nodes that are able to judge. */
  constructor(candidates: readonly string[]) {
    this.#judges = candidates
      .map((id) => ({ id, hash: hash64(id)[0] }))
      .sort((a, b) => b.hash - a.hash || (a.id < b.id ? -1 : 1))
      .slice(0, JUDGES_MAX)
    this.ids = this.#judges.map(({ id }) => id)
    this.digest = this.#judges.reduce((digest, { hash }) => mixed32(digest ^ hash), 0)
  }

  get size(): number {
    return this.#judges.length
  }

  has(nodeId: string): boolean {
    return this.ids.includes(nodeId)
  }

  /** Returns the subject's owner, followed by the nodes that would succeed it. */
  of({ kind, name }: WorkSubject): string[] {
    // Every busy node reports its resources, so they share one owner and need only one batch.
    const [own] = hash64(kind === 'resource' ? kind : `${kind}:${name}`)
    return this.#judges
      .map(({ hash, id }) => ({ id, weight: mixed32(own ^ hash) }))
      .sort((a, b) => b.weight - a.weight)
      .map(({ id }) => id)
  }
}
