/** Declares `mpreg workflow export`, `replay` and `check`. Their code is loaded on demand. */
import type { Command } from 'commander'
import { type ConnectionFlags, connecting } from './client.ts'
import { collect, numberParser } from './options/option-values.ts'
import type { CheckFlags } from './replay-actions.ts'

const FINISHED_RUNS = 50
const REPLAY_EXIT_CODES =
  '\nExit code: 0 if the code fits, 1 if it does not, and 3 if that could not be found out.'

export function declareReplayCommands(workflow: Command): void {
  connecting(workflow.command('export'))
    .description('Print the history of a run as JSON, for replay. It has all payloads.')
    .argument('<workflow>', 'name of the workflow')
    .argument('<id>', 'id of the run')
    .action(async (name: string, id: string, flags: ConnectionFlags) =>
      (await import('./replay-actions.ts')).exportCommand(name, id, flags),
    )

  workflow
    .command('replay')
    .description('Run your code on an exported run, without any step, and say where it differs.')
    .argument('<export>', 'file that mpreg workflow export has written')
    .argument('<code>', 'file that starts your worker')
    .addHelpText('after', REPLAY_EXIT_CODES)
    .action(async (exported: string, code: string, _flags: unknown, command: Command) =>
      (await import('./replay-actions.ts')).replayCommand(
        exported,
        code,
        command.optsWithGlobals(),
      ),
    )

  connecting(workflow.command('check'))
    .description('Before a deploy, replay the open runs and some finished ones on the new code.')
    .argument('<code>', 'file that starts your worker')
    .option('--workflow <name>', 'check only this workflow; repeatable', collect)
    .option(
      '--finished <n>',
      'also replay the latest <n> completed, failed and cancelled runs of each workflow',
      numberParser('a whole number of 0 or more', (n) => Number.isInteger(n) && n >= 0),
      FINISHED_RUNS,
    )
    .addHelpText('after', REPLAY_EXIT_CODES)
    .action(async (code: string, flags: CheckFlags) =>
      (await import('./replay-actions.ts')).checkCommand(code, flags),
    )
}
