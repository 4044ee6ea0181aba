/** Selects the rounds of the dial scheduler that an analyser counts, and explains the rest. */
import { countOption } from '../tool.ts'
import type { DiagnosticLine } from './diagnostic-line.ts'
import { type LoopLine, loopLine } from './loop-line.ts'

export const minTargetsOption = countOption('only rounds with at least this many candidates', 0, 0)

export interface RoundCriteria {
  readonly minTargets: number
  readonly namePrefix?: string
}

/** How many rounds each option has left out. */
export interface LeftOut {
  readonly by_name_prefix: number
  readonly by_min_targets: number
}

export class RoundSelection {
  readonly #criteria: RoundCriteria
  readonly #leftOut = { by_name_prefix: 0, by_min_targets: 0 }

  constructor(criteria: RoundCriteria) {
    this.#criteria = criteria
  }

  /** Returns undefined for a round that is left out, and for any other line. */
  select(line: DiagnosticLine): LoopLine | undefined {
    const round = loopLine(line)
    // The last line of a log that is still written may be cut.
    if (round === undefined || Number.isNaN(round.targets)) return undefined
    const { minTargets, namePrefix = '' } = this.#criteria
    if (!round.name.startsWith(namePrefix)) this.#leftOut.by_name_prefix++
    else if (round.targets < minTargets) this.#leftOut.by_min_targets++
    else return round
    return undefined
  }

  get leftOut(): LeftOut {
    return { ...this.#leftOut }
  }
}

/** Says why a report counts fewer rounds than the reader may expect. */
export function selectionLines(entries: number, leftOut: LeftOut): string[] {
  const { by_min_targets: byTargets, by_name_prefix: byName } = leftOut
  if (entries + byName + byTargets === 0)
    return [
      'The log has no round of the dial scheduler: run the nodes with MPREG_DEBUG_PEER_DIAL=1.',
    ]
  return [
    ...(byName > 0 ? [`Rounds left out by --name-prefix: ${byName}`] : []),
    ...(byTargets > 0 ? [`Rounds left out by --min-targets: ${byTargets}`] : []),
  ]
}
