/** The text of `mpreg release check`. */
import type { Investigation, ReleaseCheck } from '../../../core/wire/index.ts'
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
    investigation === null ? '' : evidenceText(investigation, completed),
  ]
    .filter((part) => part !== '')
    .join('\n\n')
}

/** An investigation without a past to compare with would only cast doubt on the verdict. */
function evidenceText(found: Investigation, completed: NextCommand): string {
  if (found.verdict !== 'unknown') return investigationText(found, completed)
  return found.commands.map((command) => `$ ${printable(completed(command))}`).join('\n')
}

export function progressText({ check, summary }: Outcome): string {
  return check === null ? `Trying again. ${summary}` : summary
}
