/** `mpreg release check` waits until a release has done enough work, and says if it does harm. */
import { setTimeout as sleep } from 'node:timers/promises'
import { type Command, Option } from 'commander'
import { RELEASE_CHECK_DEFAULTS, type ReleaseCheck } from '../../../core/wire/index.ts'
import { answerFailure, queryOf } from '../monitoring/answers.ts'
import { asJson, type MonitorClient } from '../monitoring/client.ts'
import {
  findMonitorClient,
  givenOptions,
  type MonitoringFlags,
  serviceOptions,
} from '../options/monitoring-options.ts'
import { numberParser } from '../options/option-values.ts'
import { isJsonMode } from '../output/json-mode.ts'
import { indentJson } from '../output/json-output.ts'
import { nextCommands, type WithCommand } from '../output/next-commands.ts'
import { CommandFailure, EXIT_FAILURE, EXIT_OK, UsageError } from '../output/outcome.ts'
import { notice } from '../output/remark.ts'
import { abortWithSignalCode } from '../terminal/interrupt.ts'
import { span } from './local-time.ts'
import { type Outcome, outcomeText, progressText } from './release-text.ts'
import { SeenStarts } from './seen-starts.ts'

interface CheckFlags extends MonitoringFlags {
  readonly service?: string
  readonly wait: number
  readonly warmUp: number
  readonly operations: number
}

const WAIT_SECONDS = 600
/** The history keeps single intervals for an hour, and the previous release must be among them. */
const WAIT_SECONDS_MAX = 2_700
/** A good verdict needs the warm-up, but at least a minute, and then three more measurements. */
const MEASURED_SECONDS_MIN = 60
const AFTER_WARM_UP_SECONDS = 30
const UPGRADE_REQUIRED = 426
/** Nodes have new measurements this often. A verdict is confirmed sooner. */
const POLL_MS = 10_000
const CONFIRM_MS = 4_000
const EXIT_CODES: Readonly<Record<Outcome['verdict'], number>> = {
  good: EXIT_OK,
  bad: EXIT_FAILURE,
  could_not_check: 3,
  not_enough_traffic: 4,
}
const VERDICTS_AT_LIMIT: Readonly<Record<ReleaseCheck['state'], Outcome['verdict']>> = {
  good: 'good',
  bad: 'bad',
  not_running: 'bad',
  unnamed: 'could_not_check',
  rolling_out: 'could_not_check',
  warming_up: 'could_not_check',
  incomplete: 'could_not_check',
  too_little_work: 'not_enough_traffic',
}

/** A refusal that asking again would not change. */
class LastingFailure extends CommandFailure {}

export function declareReleaseCommands(release: Command, withCommand: WithCommand): void {
  const { operationsMin, warmUpSeconds } = RELEASE_CHECK_DEFAULTS
  const spanOption = (flags: string, description: string, seconds: number) =>
    new Option(flags, description).argParser(span).default(seconds, `${seconds / 60}m`)
  serviceOptions(release.command('check'))
    .description('After a deploy, wait for enough work, and compare it with the previous release.')
    .argument('<release>', 'the name that MPREG_RELEASE gives the new release')
    .option('--service <name>', 'only this service, if others have a release of the same name')
    .addOption(spanOption('--wait <span>', 'give up after this time, at most 45m', WAIT_SECONDS))
    .addOption(spanOption('--warm-up <span>', 'a new process may be slow this long', warmUpSeconds))
    .option(
      '--operations <n>',
      'a good release has handled at least <n> calls, requests, messages and steps',
      numberParser('a whole number of 0 or more', (n) => Number.isInteger(n) && n >= 0),
      operationsMin,
    )
    .addHelpText(
      'after',
      '\nExit code: 0 if the release is good, 1 if it is bad, 2 if the command line is wrong, 3 if it could not be checked, 4 if it had not enough traffic, and 130 after Ctrl-C.',
    )
    .action(async (name: string, flags: CheckFlags, command: Command) => {
      if (name.trim() === '') throw new UsageError('The name of the release is empty.')
      if (Math.max(flags.wait, flags.warmUp) > WAIT_SECONDS_MAX)
        throw new UsageError('--wait and --warm-up can be at most 45m.')
      // With the default warm-up, a short wait is still enough for a rollout that is long over.
      if (command.getOptionValueSource('warmUp') === 'cli' && flags.warmUp > 0)
        requireWait(flags, flags.warmUp + AFTER_WARM_UP_SECONDS)
      abortWithSignalCode()
      const outcome = await awaitOutcome(name, flags)
      if (outcome.check?.state === 'warming_up' || outcome.check?.state === 'rolling_out')
        requireWait(flags, Math.max(flags.warmUp, MEASURED_SECONDS_MIN) + AFTER_WARM_UP_SECONDS)
      const commands = outcome.check?.investigation?.commands ?? []
      const completed = await nextCommands(withCommand, commands, givenOptions(command, flags))
      const text = isJsonMode()
        ? indentJson(JSON.stringify(outcome))
        : outcomeText(outcome, completed)
      process.stdout.write(`${text}\n`)
      process.exitCode = EXIT_CODES[outcome.verdict]
    })
}

/** A line may end with the message of a database, which has no full stop. */
function sentencesOf({ lines }: CommandFailure): string {
  return lines.map((line) => (/[.:?!]$/.test(line) ? line : `${line}.`)).join(' ')
}

function requireWait({ wait, warmUp }: CheckFlags, seconds: number): void {
  if (wait < seconds)
    throw new UsageError(
      `--wait is too short for a verdict. With a warm-up of ${warmUp} s, it must be at least ${seconds} s.`,
    )
}

/** Asks until two answers in a row have the same verdict, or until the time is up. */
async function awaitOutcome(release: string, flags: CheckFlags): Promise<Outcome> {
  const deadlineMs = performance.now() + flags.wait * 1000
  const starts = new SeenStarts()
  let client: MonitorClient | undefined
  let lastState = ''
  let shown = ''
  for (;;) {
    let outcome: Outcome
    try {
      client ??= await findMonitorClient(flags)
      const check = starts.judge(await askNode(client, release, flags))
      outcome = { verdict: VERDICTS_AT_LIMIT[check.state], summary: check.summary, check }
    } catch (error) {
      if (!(error instanceof CommandFailure)) throw error
      outcome = { verdict: 'could_not_check', summary: sentencesOf(error), check: null }
      if (error instanceof LastingFailure) return outcome
      // The deploy may have replaced the node, so the next attempt looks for one again.
      client = undefined
    }
    const { check, summary } = outcome
    const isVerdict = check?.state === outcome.verdict
    // The history of a replica that has just stopped is missing until another one has taken it
    // over.
    const isCrashing = check?.faults[0]?.code === 'node_restarting'
    const isConfirmed = isCrashing || (isVerdict && check?.state === lastState)
    const leftMs = deadlineMs - performance.now()
    if (isConfirmed || leftMs <= 0) return outcome
    lastState = check?.state ?? ''
    if (summary !== shown && !isVerdict) notice(progressText(outcome))
    shown = summary
    await sleep(Math.min(isVerdict ? CONFIRM_MS : POLL_MS, leftMs))
  }
}

async function askNode(
  client: MonitorClient,
  name: string,
  { operations, service, warmUp }: CheckFlags,
): Promise<ReleaseCheck> {
  const query = queryOf({ name, service, operations, warm_up: warmUp })
  const response = await client.get(`/mgmt/v1/release?${query}`)
  if (response.status === UPGRADE_REQUIRED)
    throw new UsageError(
      `${client.url} is the URL of the node itself, not of its monitoring service. Write it as ${client.url.replace(/^http/, 'ws')}.`,
    )
  const answer = asJson(response)
  if (answer.status === 200 && Object.hasOwn(VERDICTS_AT_LIMIT, String(answer.body.state)))
    return answer.body as unknown as ReleaseCheck
  if (answer.status === 200 || answer.status === 404)
    throw new CommandFailure(
      `Error: The server at ${client.url} cannot check a release. It is a Python node, or no node at all.`,
    )
  const failure = answerFailure(answer)
  throw [400, 401, 403].includes(answer.status) ? new LastingFailure(failure.lines) : failure
}
