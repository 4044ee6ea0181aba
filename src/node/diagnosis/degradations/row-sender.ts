/**
 * Divides a node's rows among their owners. A change goes to every judge, because it may affect
 * work that runs on other nodes. A node without work or changes sends nothing.
 */
import { OTHER_WORK, type WorkChange, type WorkRow } from '../../../core/wire/index.ts'
import type { Entry } from '../../../observe/diagnosis/index.ts'
import { byJudge } from './far-ends.ts'
import type { Judges } from './judges.ts'
import type { RowBatch } from './messages.ts'

const CHANGES_MAX = 50
const CHANGES_KEPT_SECONDS = 3_600

export class RowSender {
  #changes: WorkChange[] = []
  /** The owners whose latest batch had rows. They expect another one. */
  #expecting: ReadonlySet<string> = new Set()
  /** The latest change that each of those owners has been sent. */
  #told = new Map<string, WorkChange | undefined>()
  #digest = 0
  #hasNews = false

  get isQuiet(): boolean {
    return this.#expecting.size === 0 && !this.#hasNews
  }

  changed(change: WorkChange): void {
    this.#changes = [...this.#changes, change].slice(-CHANGES_MAX)
    // The mere start of a node matters only for the work that it does itself.
    this.#hasNews ||= change.kind !== 'start' || change.labels.program !== undefined
  }

  /** Returns the contents of one interval's batches, by the id of their receiver. */
  divide(
    rows: readonly WorkRow[],
    judges: Judges,
    now: number,
    children: readonly Entry[] = [],
  ): Map<string, Pick<RowBatch, 'changes' | 'children' | 'rows'>> {
    if (judges.digest !== this.#digest) this.#told.clear()
    this.#digest = judges.digest
    this.#changes = this.#changes.filter(({ at }) => now - at < CHANGES_KEPT_SECONDS)
    const byOwner = Map.groupBy(
      rows.filter(({ name }) => name !== OTHER_WORK),
      (row) => judges.of(row)[0] as string,
    )
    // Every owner must know that the table was full, because its subjects may be in these rows.
    const folded = rows
      .filter(({ name }) => name === OTHER_WORK)
      .map((row) => ({ ...row, cell: { count: row.cell.count } }))
    const receivers = new Set([...byOwner.keys(), ...this.#expecting])
    if (folded.length === 0) this.#expecting = new Set(byOwner.keys())
    else this.#expecting = new Set([...receivers].filter((id) => judges.has(id)))
    const childrenOf = byJudge(children, judges)
    for (const owner of childrenOf.keys()) receivers.add(owner)
    if (this.#hasNews) for (const id of judges.ids) receivers.add(id)
    this.#hasNews = false
    return new Map(
      [...receivers].map((owner) => [
        owner,
        {
          rows: [...(byOwner.get(owner) ?? []), ...folded],
          changes: this.#newsFor(owner),
          ...(childrenOf.has(owner) && { children: childrenOf.get(owner) as Entry[] }),
        },
      ]),
    )
  }

  /** Call this when a batch did not arrive, so that its changes are sent again. */
  failed(owner: string): void {
    this.#told.delete(owner)
  }

  #newsFor(owner: string): WorkChange[] {
    const latest = this.#told.get(owner)
    this.#told.set(owner, this.#changes.at(-1))
    return this.#changes.slice(latest === undefined ? 0 : this.#changes.indexOf(latest) + 1)
  }
}
