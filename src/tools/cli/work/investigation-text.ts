/** The text of `mpreg investigate`. */
import { type Account, accountAmount, type Investigation } from '../../../core/wire/index.ts'
import { consequenceLines } from '../doctor/consequences.ts'
import { printable } from '../output/lines.ts'
import type { NextCommand } from '../output/next-commands.ts'
import { colors, localTime } from '../output/table.ts'
import { chainLines } from './waits-text.ts'

const TERMS_MAX = 6
const STACK_LINES_MAX = 6

/** @param trace The text of a trace of that work. */
export function investigationText(
  found: Investigation,
  completed: NextCommand,
  trace?: string,
): string {
  const { cases, change, code, onset, periods, problem, rest, run } = found
  const summaries = (all: readonly { readonly summary: string }[]) => all.map((one) => one.summary)
  const changeText = ({ at, summary }: Investigation['other_changes'][0]) =>
    `${localTime(at)}: ${summary}`
  const period = ({ since, until }: { since: number; until: number }) =>
    `${localTime(since)} to ${localTime(until)}`
  const times = [
    ...(onset === null ? [] : [onsetText(onset.at, problem?.since)]),
    ...(periods === null || found.chain.length === 0
      ? []
      : [
          onset === null && run !== null
            ? `Usual: ${period(periods.before)}.`
            : `Before: ${period(periods.before)}. Now: ${period(periods.now)}.`,
        ]),
  ]
  const ended = problem?.until
    ? [`This problem ended at ${localTime(problem.until)}. While it lasted:`]
    : []
  return [
    [...ended, colors.bold(printable(found.summary)), ...times].join('\n'),
    section('Waits', waitLines(found)),
    ...found.chain.map((account, at) => accountText(account, at, found)),
    section('Its own time', [
      ...summaries(rest === null ? [] : [rest]),
      ...(code === null ? [] : [`'${code.name}' is at ${code.place}.`]),
    ]),
    section('Stack', run?.stack_trace?.split('\n').slice(0, STACK_LINES_MAX) ?? []),
    section(`Problem ${problem?.id}`, problem === null ? [] : problemLines(problem, found)),
    section('Change', change === null ? [] : [changeText(change)]),
    section('Other changes of that time', found.other_changes.map(changeText)),
    section('Cases', cases === null ? [] : caseLines(cases)),
    trace === undefined ? '' : `${colors.bold('One trace')}\n${trace.replace(/^(?=.)/gm, '  ')}`,
    section('Ruled out', summaries(found.ruled_out)),
    section('Not measured', summaries(found.not_measured)),
    found.commands.map((command) => `$ ${printable(completed(command))}`).join('\n'),
  ]
    .filter((part) => part !== '')
    .join('\n\n')
}

function onsetText(at: number, problemSince = at): string {
  return at === problemSince
    ? `It began at ${localTime(at)}.`
    : `The problem began at ${localTime(problemSince)}, and this work changed at ${localTime(at)}.`
}

export function section(title: string, lines: readonly string[]): string {
  if (lines.length === 0) return ''
  return [colors.bold(printable(title)), ...lines.map((line) => `  ${printable(line)}`)].join('\n')
}

function waitLines({ summary, waits }: Investigation): string[] {
  if (waits === undefined) return []
  const isAnswer = summary.includes(waits.summary)
  return [...chainLines(waits), ...(isAnswer ? [`What to do: ${waits.remedy}`] : [])]
}

function accountText({ measure, summary, terms }: Account, at: number, found: Investigation) {
  const head = `${at + 1}. ${printable(summary)}`
  if (terms.length < 2) return head
  const row = (cells: readonly string[], label: string) =>
    `   ${cells.map((cell) => cell.padStart(measure === 'rate' ? 15 : 9)).join('')}  ${label}`.trimEnd()
  const rows = terms
    .slice(0, TERMS_MAX)
    .map(({ amount, is_cause, label }) =>
      row(
        [accountAmount(measure, amount.before), accountAmount(measure, amount.now)],
        `${printable(label)}${is_cause ? '  <- cause' : ''}`,
      ),
    )
  const more =
    terms.length > TERMS_MAX ? [row(['', ''], `and ${terms.length - TERMS_MAX} more`)] : []
  const isOfRun = found.run !== null && found.onset === null
  const heads = isOfRun ? ['usual', 'this one'] : ['before', 'now']
  return [head, colors.dim(row(heads, '')), ...rows, ...more].join('\n')
}

function problemLines(problem: NonNullable<Investigation['problem']>, found: Investigation) {
  return [
    ...(problem.impact === undefined ? [] : [problem.impact]),
    ...(problem.summary === found.summary ? [] : [problem.summary]),
    ...problem.evidence.map((line) => `- ${line}`),
    ...consequenceLines(problem, 'this also affects').map((line) => `- ${line}`),
    `What to do: ${problem.remedy}`,
    ...(problem.machine === undefined
      ? []
      : [`Run its command on the machine of ${problem.machine}.`]),
  ]
}

function caseLines({ bad_case, differences, good_case }: NonNullable<Investigation['cases']>) {
  const lineOf = (title: string, one: typeof bad_case): string[] => {
    if (one === null) return []
    const attributes = one.attributes.map(({ name, source, value }) => {
      const named = source === 'count' || source === 'size' ? `${source} ${name}`.trim() : name
      return `${named}=${value}`
    })
    const facts = [one.id, accountAmount('time', one.ms), one.error, ...attributes]
    return [`${title}: ${facts.filter(Boolean).join(', ')}`]
  }
  return [
    ...differences.map(({ summary }) => summary),
    ...lineOf('Bad', bad_case),
    ...lineOf('Good', good_case),
  ]
}
