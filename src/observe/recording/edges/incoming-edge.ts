/** What a callee knows about one edge that leads to it. */
import { SenderDelay } from '../../../core/telemetry/index.ts'
import type { WorkLabels } from '../../../core/wire/index.ts'
import type { Ticket } from './ticket.ts'

/** A request is still counted if fewer than this many later ones of its edge have overtaken it. */
const REORDERED_MAX = 256

export class IncomingEdge {
  /** The labels of its rows. They are undefined until the caller has announced the edge. */
  labels: WorkLabels | undefined
  readonly delay = new SenderDelay()
  /** The latest sequence number for each remainder, as in the window of RFC 4303, section 3.4.3. */
  readonly #seen = new Float64Array(REORDERED_MAX)

  /** Returns false if the ticket has been used before. */
  use({ sequence }: Ticket): boolean {
    const slot = sequence % REORDERED_MAX
    if (sequence <= (this.#seen[slot] as number)) return false
    this.#seen[slot] = sequence
    return true
  }
}
