/** The text of `mpreg release check`. */
import type { ReleaseCheck } from '../../telemetry/index.ts'
import { printable } from '../output/lines.ts'
import type { NextCommand } from '../output/next-commands.ts'
import { colors } from '../output/table.ts'
import { investigationText, section } from './investigation-text.ts'

/** What the command prints with `--json`. */
export interface Outcome {
  readonly verdict: 'good' | 'bad' | 'not_enough_traffic' | 'could_not_check'
  readonly summary: string
  /** The last answer, or null if no node gave one. */
  readonly check: ReleaseCheck | null
}

export function outcomeText({ check, summary, verdict }: Outcome, completed: NextCommand): string {
  const head = `${colors.bold(`${verdict.replaceAll('_', ' ')}:`)} ${printable(summary)}`
  if (check === null) return head
  const { faults, investigation, not_compared, other_findings } = check
  const summaries = (all: typeof faults) => all.map((one) => one.summary)
  const rare = verdict === 'bad' ? [] : not_compared.map(({ kind, name }) => `${kind} ${name}`)
  return [
    head,
    section('Further faults of the release', summaries(faults.slice(1))),
    section('Not held against the release', summaries(other_findings)),
    section('Too little work for a comparison', rare),
    investigation === null ? '' : investigationText(investigation, completed),
  ]
    .filter((part) => part !== '')
    .join('\n\n')
}

export function progressText({ check, summary }: Outcome): string {
  return check === null ? `Trying again. ${summary}` : summary
}
