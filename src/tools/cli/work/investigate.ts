/** `mpreg investigate` says why a problem, some work or one run is slow, failing or stuck. */
import { type Command, Option } from 'commander'
import { type Investigation, WORK_KINDS, type WorkKind } from '../../../core/wire/index.ts'
import { answerFailure, queryOf } from '../monitoring/answers.ts'
import {
  givenOptions,
  type MonitoringFlags,
  monitorClient,
  monitoringOptions,
} from '../options/monitoring-options.ts'
import { type FormatFlags, formatOption, printBody } from '../output/body-output.ts'
import { noticeGaps } from '../output/gap-notice.ts'
import { textAt } from '../output/json-value.ts'
import { nextCommands, type WithCommand } from '../output/next-commands.ts'
import { CommandFailure } from '../output/outcome.ts'
import { notice } from '../output/remark.ts'
import { lackLines, traceText } from '../traces/trace-text.ts'
import { exampleTrace } from './example-trace.ts'
import { investigationText } from './investigation-text.ts'
import { timeOf } from './local-time.ts'

interface InvestigateFlags extends MonitoringFlags, FormatFlags {
  readonly kind?: WorkKind
  readonly service?: string
  readonly since?: string
}

/** The node asks the others several times, and waits for a silent one each time. */
const TIMEOUT_MS = 30_000

export function declareInvestigateCommand(command: Command, withCommand: WithCommand): void {
  monitoringOptions(command)
    .argument(
      '[subject]',
      'the id of a problem or run, or a route, function, queue, workflow or host; default: the first problem',
    )
    .argument('[id]', 'one run of that workflow, or one job of that queue')
    .addOption(
      new Option('--kind <kind>', 'the kind, if the name is ambiguous').choices(WORK_KINDS),
    )
    .option('--service <name>', 'the service, if several have that route')
    .option(
      '--since <time>',
      'when the work changed, such as 03:12 or 20m; default: find that time',
    )
    .addOption(formatOption('table'))
    .action(async (name: string | undefined, id: string | undefined, flags: InvestigateFlags) => {
      const { format = 'table', kind, service } = flags
      const since = flags.since === undefined ? undefined : Math.floor(timeOf(flags.since))
      const plain = monitorClient(flags)
      const isDefault = command.getOptionValueSource('timeout') !== 'cli'
      const client = isDefault ? plain.with({ timeoutMs: TIMEOUT_MS }) : plain
      const answer = await client.getJson(
        `/mgmt/v1/investigation?${queryOf({ name, id, kind, service, since })}`,
      )
      // A node explains its own 404, such as an unknown name.
      if (answer.status === 404 && textAt(answer.body, 'error', 'message') === undefined)
        throw new CommandFailure(
          `Error: The server at ${client.url} cannot investigate. It is a Python node, or no node at all. Ask another node with --url.`,
        )
      if (answer.status !== 200) throw answerFailure(answer)
      noticeGaps(answer.body)
      if (format !== 'table') return printBody(answer.text, format)
      const found = answer.body as unknown as Investigation
      const completed = await nextCommands(
        withCommand,
        found.commands,
        givenOptions(command, flags),
      )
      const trace = await exampleTrace(client, found)
      process.stdout.write(`${investigationText(found, completed, trace && traceText(trace))}\n`)
      if (trace?.missing) notice(...lackLines({ missing: trace.missing }))
    })
}
