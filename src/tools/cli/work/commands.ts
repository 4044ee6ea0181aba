/**
 * `mpreg work` and `mpreg what happened`: the measurements of the whole fabric, now and earlier.
 */
import { type Command, Option } from 'commander'
import { WORK_KINDS, WORK_SPLITS, type WorkKind } from '../../../core/wire/index.ts'
import {
  type MonitoringFlags,
  monitorClient,
  monitoringOptions,
} from '../options/monitoring-options.ts'
import { type FormatFlags, formatOption } from '../output/body-output.ts'
import { span } from './local-time.ts'
import { WorkQuestions } from './work-questions.ts'
import { changesText, graphText, resourcesText, summariesText } from './work-text.ts'

interface WorkFlags extends MonitoringFlags, FormatFlags {
  readonly kind?: WorkKind
  readonly all?: boolean
  readonly by?: string
  readonly service?: string
  readonly node?: string
  readonly program?: string
  readonly last?: number
  readonly around?: number
}

export function declareWorkCommands(work: Command): void {
  const kindOption = () => new Option('--kind <kind>', 'only work of this kind').choices(WORK_KINDS)
  const serviceOption = () => new Option('--service <name>', 'only work that ran in this service')
  const allOption = () =>
    new Option('--all', 'include levels, runs, dependencies and admissions, as tables always do')
  asking(work, 'list', 'List functions, queues, topics and other work with their numbers.', '5m')
    .addOption(allOption())
    .addOption(kindOption())
    .addOption(serviceOption())
    .option('--node <name>', 'only work that ran on this node')
    .option('--program <name>', 'only work that this application ran or requested')
    .action(({ kind, last, node, program, service, ...flags }: WorkFlags) =>
      print(flags, (ask) =>
        ask.text('/work', { kind, last, node, program, service }, summariesText),
      ),
    )
  asking(work, 'show', 'Show one function, queue or topic over time, with its usual range.', '1h')
    .argument('<name>', 'the name of the function, queue, topic, workflow, route, host or resource')
    .addOption(allOption())
    .addOption(kindOption())
    .addOption(serviceOption())
    .addOption(
      new Option('--by <label>', 'split it by this; default: node for most kinds').choices(
        WORK_SPLITS,
      ),
    )
    .action((name: string, { by, kind, last, service, ...flags }: WorkFlags) =>
      print(flags, (ask) => ask.subject({ name, by, kind, last, service })),
    )
  asking(work, 'open', 'List the unfinished work, the oldest first, with what it waits for.')
    .argument('[name]', 'only the route, function, queue or workflow with this name')
    .addOption(kindOption())
    .option('--node <name>', 'only work on this node')
    .action((name: string | undefined, { kind, node, ...flags }: WorkFlags) =>
      print(flags, (ask) => ask.open({ kind, name, node })),
    )
  asking(work, 'graph', 'Show the services and what they use, and who calls what.', '5m')
    .addOption(allOption())
    .action(({ last, ...flags }: WorkFlags) =>
      print(flags, (ask) => ask.text('/work/graph', { last, map: 'true' }, graphText)),
    )
  asking(work, 'changes', 'List versions, releases, settings, starts and actions.', '24h').action(
    ({ last, ...flags }: WorkFlags) =>
      print(flags, (ask) => ask.text('/work/changes', { last }, changesText)),
  )
  asking(work, 'resources', 'Show how full the bounded resources of all nodes are.').action(
    (flags: WorkFlags) => print(flags, (ask) => ask.text('/work/resources', {}, resourcesText)),
  )
}

export function declareWhatCommand(what: Command): void {
  asking(what, 'happened', 'Show the problems, the changes and what moved at a time.')
    .argument('[time...]', 'in local time: at 03:12, yesterday 23:50, 2026-03-14 03:12 or 20m ago')
    .option('--around <span>', 'include this much before and after; default: 2m', span)
    .action((words: string[], { around, ...flags }: WorkFlags) =>
      print(flags, (ask) => ask.moment(words, around)),
    )
}

/** @param last The default of `--last`, for a command that has that option. */
function asking(parent: Command, name: string, description: string, last?: string): Command {
  const command = monitoringOptions(parent.command(name))
    .description(description)
    .addOption(formatOption('table'))
  return last === undefined
    ? command
    : command.option('--last <span>', `such as 90s, 10m, 2h or 7d; default: ${last}`, span)
}

async function print(flags: WorkFlags, text: (ask: WorkQuestions) => Promise<string>) {
  process.stdout.write(`${await text(new WorkQuestions(monitorClient(flags), flags))}\n`)
}
