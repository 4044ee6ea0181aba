/**
 * The output of `mpreg doctor`. It says whether the fabric is healthy, and lists each fault with
 * its evidence, a remedy, and the command to run next.
 */

import { commands, type ListedFinding } from '../../../core/telemetry/index.ts'
import type { Problem } from '../../../core/wire/index.ts'
import {
  headlineOf,
  PASSIVE_NODE_ID,
  pathLines,
  specificCommand,
} from '../../../core/wire/index.ts'
import { ALSO_AFFECTS, type ComparedFindings } from '../../../observe/diagnosis/index.ts'
import { bodyText, type FormatFlags, printJson } from '../output/body-output.ts'
import { printable } from '../output/lines.ts'
import type { NextCommand } from '../output/next-commands.ts'
import { notice } from '../output/remark.ts'
import { colored, colors, localTime } from '../output/table.ts'
import { chainLines } from '../work/waits-text.ts'
import { problemLines } from '../work/work-text.ts'
import { consequenceLines, firstConsequences } from './consequences.ts'
import type { FabricWalk, VisitedNode } from './fabric-walk.ts'
import { markLines } from './marks.ts'
import type { NamedText } from './node-names.ts'

/** The maximum number of nodes to list on one line. */
const NAMED_MAX = 5

export interface Report {
  readonly walk: FabricWalk
  readonly compared: ComparedFindings
  /** The ongoing problems, as the queried node lists them. */
  readonly problems: readonly Problem[]
  /** The problems that ended within the time of `--since`. They do not change the verdict. */
  readonly over: readonly Problem[]
  /**
   * The number of nodes that have not yet reported their problems to the queried node, or undefined
   * if that node does not provide the number.
   */
  readonly pending: number | undefined
  readonly format: NonNullable<FormatFlags['format']>
  readonly named: NamedText
  readonly completed: NextCommand
}

/**
 * Prints the report. Findings that the queried node already knows come first, with their problem
 * ids. They are followed by findings that only the combined facts of several nodes reveal.
 */
export function printReport({
  compared: { known, others },
  completed,
  format,
  named,
  over,
  pending,
  problems,
  walk,
}: Report): void {
  const { nodes, unmonitored, unreachable } = walk
  const findings = [...known, ...others].map((one) => ({
    ...one,
    command: completed(one.command),
    ...(one.investigate_command && { investigate_command: completed(one.investigate_command) }),
  }))
  const unsaid = caveatOf(walk, pending) ?? uncheckedText(findings)
  if (format === 'json') {
    return printJson({
      // The verdict is null if no fault was found but some nodes or routes were not examined.
      healthy: isHealthy(findings) && unsaid !== undefined ? null : isHealthy(findings),
      nodes: nodes
        .filter((one) => !isPassive(one))
        .map(({ client, facts }) => ({
          node_id: facts.node_id,
          cluster_id: facts.cluster_id,
          monitoring_url: client.url,
          runtime: facts.process.runtime,
        })),
      unreachable,
      unmonitored,
      findings,
      ...(over.length > 0 && { over }),
    })
  }
  notice(examinedLine(walk, pending), ...runtimeLines(walk))
  const isCompact = format === 'compact'
  const verdict = isHealthy(findings) ? [unsaid ?? healthyText(findings)] : []
  const withTrace = (finding: ListedFinding, problem: Problem | undefined): string =>
    [
      findingText(finding, named, problem),
      ...traceCommands(problem).map((one) => `  $ ${printable(completed(one))}`),
    ].join('\n')
  const textOf = (finding: ListedFinding): string =>
    isCompact
      ? bodyText(JSON.stringify({ finding: [finding] }), 'compact')
      : withTrace(
          finding,
          problems.find(({ id }) => id === finding.id),
        )
  const separator = isCompact ? '\n' : '\n\n'
  const texts = findings.map(textOf)
  const first = known.length === 0 ? texts : texts.slice(0, known.length)
  const second = texts.slice(first.length)
  process.stdout.write(`${[...verdict, ...first].join(separator)}\n`)
  if (second.length > 0) {
    notice('', 'These problems appear only when the facts of several nodes are combined:')
    process.stdout.write(`${isCompact ? '' : '\n'}${second.join(separator)}\n`)
  }
  // The compact format has one line for each present finding, and scripts count them.
  if (over.length > 0 && !isCompact)
    process.stdout.write(`\nResolved since then:\n${over.flatMap(problemLines).join('\n')}\n`)
}

/**
 * Returns the nodes that could not be queried directly because they require the token. Their
 * reports to the queried node are used instead, provided that it has heard from all of them.
 */
function withoutToken({ unreachable }: FabricWalk): readonly string[] {
  return unreachable
    .filter(({ needs_token }) => needs_token === true)
    .map(({ monitoring_url, node_id }) => node_id ?? monitoring_url)
}

function isPassive({ facts }: VisitedNode): boolean {
  return facts.node_id === PASSIVE_NODE_ID
}

function examinedLine(walk: FabricWalk, pending: number | undefined): string {
  const { nodes, unmonitored } = walk
  if (nodes.length === 0 && walk.unreachable.some(({ is_dashboard }) => is_dashboard))
    return 'This is what the dashboard knows. To examine each node too, name a monitoring port.'
  if (nodes.some(isPassive)) return 'No node was examined. This is what the database shows.'
  const reporting = withoutToken(walk).length
  const sentences = [
    `Nodes examined: ${nodes.length}.`,
    reporting > 0 && pending !== undefined
      ? `${reporting} more are known only from their reports to ${nodes.length === 1 ? 'it' : 'these'}, because they require the token. Pass --share-token to send it.`
      : '',
    unmonitored.length > 0 ? `No monitoring service is known for ${someOf(unmonitored)}.` : '',
  ]
  return sentences.filter((sentence) => sentence !== '').join(' ')
}

/** Says what the nodes cannot measure. That is no fault, so it does not change the verdict. */
function runtimeLines({ nodes }: FabricWalk): string[] {
  const groups = Map.groupBy(
    nodes.filter((one) => !isPassive(one)).map(({ facts }) => facts),
    ({ process: { runtime } }) =>
      runtime &&
      `${runtime.name}, which lacks these measurements: ${runtime.unmeasured.join(', ')}`,
  )
  return [...groups].flatMap(([text, all]) => {
    if (text === undefined) return []
    const ids = someOf(all.map(({ node_id }) => node_id))
    return printable(`${ids} ${all.length === 1 ? 'runs' : 'run'} on ${text}.`)
  })
}

/**
 * Returns a caveat if finding no faults does not prove that the fabric is healthy, or undefined if
 * the examination was complete.
 */
function caveatOf(walk: FabricWalk, pending: number | undefined): string | undefined {
  const { nodes, unmonitored } = walk
  const tokenless = withoutToken(walk)
  const missing = [...unmonitored, ...(pending === undefined ? tokenless : [])]
  if (missing.length > 0) {
    const all = nodes.length + unmonitored.length + tokenless.length
    const were = missing.length === 1 ? 'was' : 'were'
    const advice =
      missing.length > unmonitored.length ? ' (--share-token sends them the token)' : ''
    return `no faults found, but ${missing.length} of ${all} nodes ${were} not examined: ${printable(someOf(missing))}${advice}`
  }
  if (pending === undefined || pending === 0) return undefined
  const have = pending === 1 ? 'node has' : 'nodes have'
  return `no faults found so far, but ${pending} ${have} not reported yet. Ask again in a few seconds`
}

function uncheckedText(findings: readonly ListedFinding[]): string | undefined {
  const unchecked = findings.filter(({ code, silenced }) => code === 'route_unchecked' && !silenced)
  if (unchecked.length === 0) return undefined
  const routes = [...new Set(unchecked.map(({ subject }) => `'${subject}'`))]
  return `no faults found, but failures of ${printable(someOf(routes))} may go unnoticed`
}

function someOf(nodeIds: readonly string[]): string {
  const more = nodeIds.length - NAMED_MAX
  return `${nodeIds.slice(0, NAMED_MAX).join(', ')}${more > 0 ? ` and ${more} more` : ''}`
}

/**
 * Returns whether none of the findings is a fault. `info` findings may be just a caller's typo, and
 * silenced findings are planned work, so both are printed but do not count.
 */
export function isHealthy(findings: readonly ListedFinding[]): boolean {
  return findings.every(({ severity, silenced }) => severity === 'info' || silenced !== undefined)
}

function healthyText(findings: readonly ListedFinding[]): string {
  const planned = findings.filter(({ severity, silenced }) => severity !== 'info' && silenced)
  return planned.length === 0
    ? 'healthy'
    : `healthy, apart from planned work: ${planned.length} silenced`
}

/** Returns the command that opens the traces of a problem, if it has a bad one. */
export function traceCommands(problem: Problem | undefined): string[] {
  const { bad, good } = problem?.traces ?? {}
  return bad === undefined ? [] : [commands.traceCompare(bad, good)]
}

/** Formats a finding as several lines of text. */
export function findingText(finding: ListedFinding, named: NamedText, problem?: Problem): string {
  const { code, id, investigate_command: first, machine, node, severity, since, subject } = finding
  const command = specificCommand(finding)
  const at = node === '' ? '' : ` at ${node}`
  const about = subject === '' || subject === node ? '' : `, about ${subject}`
  const { consequences = [], facts = [] } = Object.groupBy(finding.evidence, (line) =>
    line.startsWith(ALSO_AFFECTS) ? 'consequences' : 'facts',
  )
  const further = problem
    ? consequenceLines(problem, ALSO_AFFECTS)
    : firstConsequences(consequences)
  return [
    `${colored(severity)}: ${colors.bold(named(headlineOf(finding)))}`,
    `  ${printable(`${code}${at}${about}`)}`,
    ...pathLines(finding).map((line) => `  ${printable(line)}`),
    ...markLines(finding).map((line) => `  ${printable(named(line))}`),
    ...(finding.waits ? chainLines(finding.waits) : []).map((line) => `  ${printable(line)}`),
    ...[...facts, ...further].map((line) => `  - ${printable(named(line))}`),
    `  what to do: ${printable(named(finding.remedy))}`,
    ...(id === undefined ? [] : [`  since ${localTime(since)}: problem ${printable(id)}`]),
    ...[first, command].flatMap((one) => (one ? `  $ ${printable(one)}` : [])),
    ...(command === '' || machine === undefined
      ? []
      : [`    (on the machine of ${printable(named(machine))})`]),
  ].join('\n')
}
