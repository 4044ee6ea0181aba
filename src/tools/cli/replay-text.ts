/** The reports of `mpreg workflow replay` and `check`, as text. */
import { counted } from '../../core/base/index.ts'
import { shellCommand } from '../../core/telemetry/index.ts'
import type {
  DeployCheck,
  FindingGroup,
  ReplayDifference,
  ReplayReport,
} from '../../jobs/replay/index.ts'
import { printable } from './output/lines.ts'

/** A long run shows only its last steps. */
const STEPS_SHOWN = 30
const HARMS: Readonly<Record<ReplayDifference['kind'], string>> = {
  throws: 'throw',
  repeats: 'repeat a step',
  'skips-cleanup': 'skip a cleanup',
  stalls: 'stall',
  misreads: 'misread a stored result',
}

export function replayText(report: ReplayReport): string {
  const { differences, ending, id, steps, unreached, warnings, workflow } = report
  const shown = steps.slice(-STEPS_SHOWN)
  const earlier = steps.length - shown.length
  const findings = (all: readonly ReplayDifference[], opening: string) =>
    all.flatMap((one) => ['', `${opening} ${HARMS[one.kind]}.`, ...detailsOf(one)])
  return textOf([
    `Run ${id} of workflow ${workflow}`,
    ...(earlier > 0 ? [`  (${counted(earlier, 'earlier step')})`] : []),
    ...shown.map(({ kind, name, state }) => `  ${state.padEnd(11)} ${kind.padEnd(5)} ${name}`),
    ...unreached.slice(0, STEPS_SHOWN).map((name) => `  not reached       ${name}`),
    ending,
    ...findings(differences, 'The run would'),
    ...findings(warnings, 'Warning: the run may'),
    ...(differences.length === 0 ? ['', 'The code fits the history of this run.'] : []),
  ])
}

export function checkText(
  { groups, isSafe, undefinedWorkflows, workflows }: DeployCheck,
  file: string,
): string {
  const lines = workflows.map(({ finishedRuns, isDeployed, name, openRuns, skippedRuns }) => {
    if (!isDeployed) return `${name}: no worker has defined this workflow yet.`
    const skipped = skippedRuns > 0 ? ` ${skippedRuns} more have not kept their input.` : ''
    return `${name}: replayed ${counted(openRuns, 'open run')} and ${finishedRuns} finished.${skipped}`
  })
  for (const name of undefinedWorkflows)
    lines.push(
      `The workflow ${name} has open runs, and this code does not define it, so they would wait for ever. If another application defines it, select the workflows of this one with --workflow.`,
    )
  const verdict = isSafe ? 'The code fits these runs.' : 'Do not deploy this code.'
  return textOf([...lines, ...groups.flatMap((group) => groupLines(group, file)), '', verdict])
}

function groupLines(group: FindingGroup, file: string): string[] {
  const { example, finishedRuns, isWarning, kind, openRuns, workflow } = group
  const finished =
    finishedRuns > 0 ? ` The same holds for ${counted(finishedRuns, 'finished run')}.` : ''
  const would = `${isWarning ? 'may' : 'would'} ${HARMS[kind]}`
  const title =
    openRuns > 0
      ? `${counted(openRuns, 'open run')} of ${workflow} ${would}.${finished}`
      : `Runs of ${workflow} that are open during the deploy ${would}, as ${counted(finishedRuns, 'finished run')} show${finishedRuns === 1 ? 's' : ''}.`
  return [
    '',
    (isWarning ? 'Warning: ' : '') + title,
    ...detailsOf(group),
    `  Example: ${shellCommand(shellCommand('mpreg workflow export', workflow), example)} > run.json`,
    `           ${shellCommand('mpreg workflow replay run.json', file)}`,
  ]
}

function detailsOf({ line, message, remedy }: ReplayDifference): string[] {
  return [...(line === undefined ? [] : [`  At ${line}`]), `  ${message}`, `  ${remedy}`]
}

function textOf(lines: readonly string[]): string {
  return `${lines.map(printable).join('\n')}\n`
}
