/** The commands `mpreg workflow …` that fork a run and control a schedule. */
import type { Command } from 'commander'
import { encodeJson } from '../../core/wire/index.ts'
import { type ConnectionFlags, connecting, print, withClient } from './client.ts'
import { timeOf } from './work/local-time.ts'

type Flags<More> = ConnectionFlags & Readonly<More>

export function declareControlCommands(workflow: Command): void {
  const onWorkflow = (name: string, description: string): Command =>
    connecting(workflow.command(name))
      .description(description)
      .argument('<workflow>', 'name of the workflow')
  const onSchedule = (name: string, description: string): Command =>
    onWorkflow(name, description).argument('<schedule>', 'name of the schedule')

  onWorkflow('fork', 'Start a new run that repeats a run from a step, and say what happens again.')
    .argument('<id>', 'id of the original run')
    .argument('<step>', 'name of the first step that runs again')
    .option('--id <id>', 'id of the fork; a known one is not started again; default: a new id')
    .option('--copy-signals', 'also copy the signals that no copied step has taken')
    .option('--replace', 'take the id and the place of the original, and delete its later steps')
    .option('--run-timeout <seconds>', 'cancel the fork if it has not ended by then', Number)
    .option('--dry-run', 'start nothing, and only say what would happen again')
    .action(fork)

  onSchedule('pause', 'Make a schedule skip its times until it is resumed.').action(
    (name: string, schedule: string, flags: ConnectionFlags) =>
      withClient(flags, async ({ workflows }) =>
        print(encodeJson({ paused: true, changed: await workflows.pauseSchedule(name, schedule) })),
      ),
  )

  onSchedule('resume', 'Let a paused schedule fire again, from its next time on.').action(
    (name: string, schedule: string, flags: ConnectionFlags) =>
      withClient(flags, async ({ workflows }) => {
        const changed = await workflows.resumeSchedule(name, schedule)
        print(encodeJson({ paused: false, changed }))
      }),
  )

  onSchedule('trigger', 'Start one run of a schedule now, and print its id.')
    .option('--id <id>', 'id of the run; a known one is not started again; default: a new id')
    .action((name: string, schedule: string, flags: Flags<{ id?: string }>) =>
      withClient(flags, async ({ workflows }) => {
        const run = await workflows.triggerSchedule(name, schedule, { id: flags.id })
        print(encodeJson({ id: run.id, is_new: run.isNew }))
      }),
    )

  const date = (text: string) => new Date(1000 * timeOf(text))
  onSchedule('backfill', 'Start a run for each past time of a schedule that has none.')
    .requiredOption('--since <time>', 'the earliest time, such as 2h or 03:12', date)
    .option('--until <time>', 'the latest time; default: now', date)
    .option('--allow-repeats', 'also start the times whose runs may have been pruned')
    .action(
      (
        name: string,
        schedule: string,
        flags: Flags<{ since: Date; until?: Date; allowRepeats?: true }>,
      ) =>
        withClient(flags, async ({ workflows }) => {
          const range = { from: flags.since, to: flags.until, allowRepeats: flags.allowRepeats }
          for (const run of await workflows.backfillSchedule(name, schedule, range)) {
            const { id, isNew, scheduledFor } = run
            print(encodeJson({ id, scheduled_for: scheduledFor.toISOString(), is_new: isNew }))
          }
        }),
    )
}

function fork(
  name: string,
  id: string,
  from: string,
  flags: Flags<{
    id?: string
    copySignals?: true
    dryRun?: true
    replace?: true
    runTimeout?: number
  }>,
): Promise<void> {
  const options = { from, copySignals: flags.copySignals, replace: flags.replace }
  return withClient(flags, async ({ workflows }) => {
    if (flags.dryRun)
      return print(encodeJson({ plan: await workflows.previewFork(name, id, options) }))
    const timeoutMs = flags.runTimeout === undefined ? undefined : 1000 * flags.runTimeout
    const run = await workflows.fork(name, id, { ...options, id: flags.id, timeoutMs })
    print(encodeJson({ id: run.id, is_new: run.isNew, plan: run.plan ?? null }))
  })
}
