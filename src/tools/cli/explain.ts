/**
 * `mpreg explain` shows the reasons for a node's decisions about functions, routes, peers and
 * topics, and about anything else that its systems can explain. The node lists user-defined systems
 * at `GET /systems`.
 */
import type { Command } from 'commander'
import { isObject, memberAt } from '../../core/base/index.ts'
import {
  duration,
  type Evidence,
  type ExplainedCandidate,
  type Explanation,
  isPastable,
  nearestName,
  commands as suggested,
} from '../../core/telemetry/index.ts'
import { definitions } from '../../node/host/systems/definitions.ts'
import { answerFailure, queryOf } from './monitoring/answers.ts'
import type { MonitorClient } from './monitoring/client.ts'
import {
  givenOptions,
  type MonitoringFlags,
  monitorClient,
  monitoringOptions,
} from './options/monitoring-options.ts'
import { collectNames } from './options/option-values.ts'
import { bodyText, type Format, type FormatFlags, formatOption } from './output/body-output.ts'
import { listAt, numberAt, textAt } from './output/json-value.ts'
import { printable } from './output/lines.ts'
import { type NextCommand, nextCommands, type WithCommand } from './output/next-commands.ts'
import { CommandFailure, UsageError } from './output/outcome.ts'
import { colors, localTime } from './output/table.ts'

type ExplainFlags = MonitoringFlags & FormatFlags
type FunctionFlags = ExplainFlags & {
  readonly locs?: readonly string[]
  readonly functionId?: string
  readonly versionConstraint?: string
  readonly targetCluster?: string
}

const WALK_SHARE = 0.9
const WALK_MS_MAX = 300_000

const kinds = [
  [
    'route',
    'cluster',
    'Show the known routes to a cluster, ask each hop, and name the first that cannot go on.',
  ],
  ['peer', 'node', 'Show whether a node is dialled, linked, alive and listed, with the reasons.'],
  ['topic', 'topic', 'Show who gets messages on a topic, here and on other nodes.'],
] as const

export function declareExplainCommands(
  explain: Command,
  { withCommand, words }: { readonly words: readonly string[]; readonly withCommand: WithCommand },
): void {
  const show: Show = async (acting, kind, flags, question) =>
    showExplanation(
      (commands) => nextCommands(withCommand, commands, givenOptions(acting, flags)),
      kind,
      flags,
      { ...question, timeout_ms: walkMsOf(acting, kind, flags) },
    )
  addExplainCommand(explain, 'function', 'function')
    .description(
      'Show which nodes offer a function, which one a call would go to, and why not the others.',
    )
    .option('--locs <resource>', 'resource that the call requires; repeatable', collectNames)
    .option('--function-id <id>', 'global id that the call requires')
    .option('--version-constraint <text>', 'versions that the call accepts, such as ">=1.2,<2"')
    .option('--target-cluster <id>', 'cluster that the call must run in')
    .action(
      (
        name: string,
        { functionId, locs, targetCluster, versionConstraint, ...flags }: FunctionFlags,
        acting: Command,
      ) =>
        show(acting, 'function', flags, {
          name,
          resources: locs?.join(','),
          function_id: functionId,
          target_cluster: targetCluster,
          version_constraint: versionConstraint,
        }),
    )
  const ofSystems = definitions.flatMap(({ explains = [] }) =>
    explains.map(({ kind, subject, summary }) => [kind, subject, summary] as const),
  )
  for (const [kind, subject, summary] of [...kinds, ...ofSystems]) {
    addExplainCommand(explain, kind, subject)
      .description(summary)
      .action((name: string, flags: ExplainFlags, acting: Command) =>
        show(acting, kind, flags, { name }),
      )
  }
  const at = words.indexOf(explain.name())
  const asked = at < 0 ? undefined : words.slice(at + 1).find((word) => !word.startsWith('-'))
  if (
    asked === undefined ||
    explain.commands.some((command) => command.name() === asked) ||
    !/^[a-z][\w-]*$/.test(asked)
  )
    return
  addExplainCommand(explain, asked, 'name')
    .description('Show an explanation of a system of the node.')
    .action(async (name: string, flags: ExplainFlags, acting: Command) => {
      await checkKind(asked, name, flags).catch((error: unknown) => {
        // Without its name the command is not found, so the usage of `explain` itself is printed.
        acting.name('')
        throw error
      })
      await show(acting, asked, flags, { name })
    })
}

/** The node must answer before the command gives up, also if a hop does not. */
function walkMsOf(acting: Command, kind: string, { timeout }: ExplainFlags): string | undefined {
  const isGiven = acting.getOptionValueSource('timeout') === 'cli'
  if (!isGiven || (kind !== 'route' && kind !== 'function')) return undefined
  return String(Math.min(WALK_MS_MAX, Math.ceil(WALK_SHARE * timeout * 1000)))
}

/**
 * Checks that one of the node's systems can explain `kind`.
 * @throws {UsageError} If none of them can.
 */
async function checkKind(kind: string, name: string, flags: ExplainFlags): Promise<void> {
  const ownKinds = ['function', ...kinds.map(([name]) => name)]
  const unknown = (known: readonly string[]): UsageError => {
    const nearest = nearestName(kind, known)
    const guess =
      nearest === undefined
        ? `Choose from ${known.join(', ')}. For a workflow, an HTTP route or other work, run: ${suggested.investigate(name)}`
        : `Did you mean '${nearest}'?`
    return new UsageError(`The node cannot explain '${kind}'. ${guess}`)
  }
  try {
    const { body } = await monitorClient(flags).getJson('/systems')
    const ofSystems = listAt(body, 'systems').flatMap((system) =>
      listAt(system, 'explains').flatMap((one) => textAt(one, 'kind') ?? []),
    )
    if (!ofSystems.includes(kind)) throw unknown([...new Set([...ownKinds, ...ofSystems])])
  } catch (error) {
    // If the request failed and `kind` resembles a built-in kind, a typo is the more likely cause.
    if (
      (error instanceof CommandFailure || error instanceof UsageError) &&
      nearestName(kind, ownKinds) !== undefined
    )
      throw unknown(ownKinds)
    throw error
  }
}

function addExplainCommand(explain: Command, kind: string, subject: string): Command {
  return monitoringOptions(explain.command(kind))
    .argument('<name>', `the ${subject}`)
    .addOption(formatOption('table'))
}

type Show = (
  acting: Command,
  kind: string,
  flags: ExplainFlags,
  question: Readonly<Record<string, string | undefined>>,
) => Promise<void>

async function showExplanation(
  completing: Completing,
  kind: string,
  { format = 'table', ...flags }: ExplainFlags,
  question: Question,
): Promise<void> {
  const { failure, text } = await explained(
    monitorClient(flags),
    { kind, question },
    format,
    completing,
  )
  if (text !== '') process.stdout.write(`${text}\n`)
  if (failure !== undefined) throw failure
}

type Question = Readonly<Record<string, string | undefined>>
type Completing = (commands: readonly string[]) => Promise<NextCommand>

/**
 * Requests an explanation from the node. Returns the text to print and, if the request failed, the
 * error to throw after printing it.
 * @param completing Adds the user's options to the follow-up commands that the explanation
 *   suggests.
 */
export async function explained(
  client: MonitorClient,
  { kind, question }: { readonly kind: string; readonly question: Question },
  format: Format,
  completing: Completing = async () => (command) => command,
): Promise<{ readonly text: string; readonly failure?: CommandFailure }> {
  const answer = await client.getJson(`/explain/${kind}?${queryOf(question)}`)
  const { explanation } = answer.body
  const failure = answer.status === 200 ? undefined : answerFailure(answer)
  const outcome = failure && { failure }
  if (format !== 'table') return { text: bodyText(answer.text, format), ...outcome }
  if (isExplanation(explanation)) {
    const now = numberAt(answer.body, 'timestamp') ?? Date.now() / 1000
    const completed = await completing(explanation.next)
    return { text: explanationText(explanation, now, completed).join('\n'), ...outcome }
  }
  return failure === undefined ? { text: bodyText(answer.text, format) } : { text: '', failure }
}

/** Validates only the fields that the text output uses. */
function isExplanation(value: unknown): value is Explanation {
  const hasEvidence = (one: unknown) =>
    typeof memberAt(one, 'what') === 'string' &&
    (memberAt(one, 'at') === null || numberAt(one, 'at') !== undefined)
  return (
    typeof memberAt(value, 'verdict') === 'string' &&
    listAt(value, 'next').every((one) => typeof one === 'string') &&
    Array.isArray(memberAt(value, 'next')) &&
    listAt(value, 'candidates').every((one) => isObject(one) && Array.isArray(one.reasons)) &&
    listAt(value, 'evidence').every(hasEvidence)
  )
}

/**
 * Formats the verdict, its evidence, and follow-up commands. `now` is the node's current time in
 * Unix seconds.
 */
function explanationText(
  { candidates, evidence, kind, name, next: given, reason, since, verdict, walk }: Explanation,
  now: number,
  completed: NextCommand,
): string[] {
  const next = given.filter(isPastable).map(completed)
  const ago = kind === 'peer' && since !== null ? `, ${age(since, now)}` : ''
  // The evidence summarizes the candidates, so print only one of the two.
  const grounds =
    evidence === undefined
      ? candidates.flatMap((candidate) => ['', ...candidateText(candidate)])
      : ['', ...evidenceLines(evidence, now)]
  return [
    `${colors.bold(`${kind} ${name}: ${verdict}`)}${since === null ? '' : ` since ${localTime(since)}${ago}`}`,
    printable(reason),
    ...(walk === undefined ? [] : ['', ...walkLines(walk)]),
    ...(grounds.length > 1 ? grounds : []),
    ...(next.length > 0 ? ['', ...next.map((command) => `$ ${command}`)] : []),
  ]
}

function walkLines(walk: unknown): string[] {
  const hops = listAt(walk, 'hops').map(
    (hop) => `${textAt(hop, 'node_id')} (${textAt(hop, 'cluster_id')})`,
  )
  const remedy = textAt(walk, 'remedy')
  return [
    textAt(walk, 'summary') ?? '',
    ...(hops.length > 0 ? [`  asked: ${hops.join(' > ')}`] : []),
    ...(remedy ? [`  what to do: ${remedy}`] : []),
  ].map((line) => printable(line))
}

/**
 * Formats the evidence. A current state is labelled with the component that reports it, and an
 * event with its age.
 */
function evidenceLines(evidence: readonly Evidence[], now: number): string[] {
  const heads = evidence.map(({ at, what }) => (at === null ? what : age(at, now)))
  const width = Math.max(...heads.map((head) => head.length))
  return evidence.map(({ text }, index) =>
    printable(`  ${(heads[index] ?? '').padEnd(width)}  ${text}`),
  )
}

function age(at: number, now: number): string {
  return `${duration(Math.max(0, now - at))} ago`
}

function candidateText({
  chosen,
  cluster_id,
  facts,
  id,
  qualifies,
  reasons,
}: ExplainedCandidate): string[] {
  const unchosen = qualifies ? 'would do' : colors.red('does not qualify')
  const plain = Object.entries(facts).filter(([, value]) => isShort(value))
  const details = plain.map(
    ([key, value]) => `${key}=${typeof value === 'string' ? value : JSON.stringify(value)}`,
  )
  return [
    `${chosen ? '*' : '-'} ${printable(id)}${cluster_id === null ? '' : printable(` (${cluster_id})`)}: ${chosen ? colors.green('chosen') : unchosen}`,
    ...reasons.map(({ text }) => `    ${printable(text)}`),
    ...(details.length > 0 ? [colors.dim(`    ${details.join('  ')}`)] : []),
  ]
}

/**
 * Returns whether a fact is simple enough for text output. Empty values and nested objects appear
 * only with `--format json`.
 */
function isShort(value: unknown): boolean {
  if (Array.isArray(value)) return value.length > 0 && value.every((item) => !isObject(item))
  return value !== null && !isObject(value)
}
