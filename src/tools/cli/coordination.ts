/**
 * `mpreg lock`, `lead`, `kv` and `raft` give users and scripts access to locks, leader election,
 * shared settings and the Raft group behind them.
 */
import { hostname, userInfo } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import {
  type Client,
  CoordinationDeniedError,
  CoordinationInputError,
  createClientCoordination,
  HistoryGoneError,
  LockTimeoutError,
  NoMajorityError,
  OutcomeUnknownError,
} from '../../client-node.ts'
import { type Coordination, createRealEnv, memberAt, silentLog } from '../../core/base/index.ts'
import { type ConnectionFlags, connecting, LASTING, print, value, withClient } from './client.ts'
import { loadBackup, readBackup, restoreBackup, saveBackup } from './coordination-backup.ts'
import { EXIT_LOST, runHeld } from './held-command.ts'
import { positiveInteger, positiveSeconds } from './options/option-values.ts'
import { type FormatFlags, formatOption, printBody } from './output/body-output.ts'
import { exactJson, jsonLine } from './output/json-output.ts'
import { printable } from './output/lines.ts'
import { CommandFailure } from './output/outcome.ts'
import { notice, printResult } from './output/remark.ts'
import { printTable } from './output/table.ts'
import { ENDING_SIGNALS } from './terminal/interrupt.ts'

interface LockFlags extends ConnectionFlags {
  readonly lease: number
  readonly holders?: number
  readonly wait?: number
}

interface WriteFlags extends ConnectionFlags {
  readonly revision?: number
}

const EXPECTED = [
  CoordinationDeniedError,
  CoordinationInputError,
  HistoryGoneError,
  LockTimeoutError,
  NoMajorityError,
  OutcomeUnknownError,
]

const ANSWERED =
  /\b(?:CoordinationDenied|CoordinationInput|HistoryGone|NoMajority|OutcomeUnknown)Error: .*/

/**
 * Like `withClient`, but reports known coordination errors as expected failures, each with its own
 * message.
 */
function withGroup(
  flags: ConnectionFlags,
  use: (client: Client) => Promise<void>,
  options?: typeof LASTING,
): Promise<void> {
  const run = (client: Client) =>
    use(client).catch((error: unknown) => {
      // When a function is called directly by name, the error arrives as text that the node
      // formatted.
      const [answered] = ANSWERED.exec((error as Error).message) ?? []
      if (answered !== undefined) throw new CommandFailure(answered, { cause: error })
      if (!EXPECTED.some((known) => error instanceof known)) throw error
      const { message, name } = error as Error
      throw new CommandFailure(`${name}: ${message}`, { cause: error })
    })
  return withClient(flags, run, options)
}

/** Returns a view of the shared settings that preserves numbers exactly as they were written. */
function exactValues(client: Client): Coordination {
  return createClientCoordination(createRealEnv({ log: silentLog }), async (options, fun) =>
    exactJson((await client.callRaw(options, fun)).text),
  )
}

/**
 * Calls `stop` on a termination signal, so that a wait can be cancelled cleanly. An abandoned place
 * in a lock's wait queue would block other waiters until its lease expires.
 * @returns A function that removes the signal handlers.
 */
function onInterrupt(stop: () => void): () => void {
  for (const name of ENDING_SIGNALS) process.on(name, stop)
  return () => {
    for (const name of ENDING_SIGNALS) process.off(name, stop)
  }
}

const aborted = () => new CommandFailure('Aborted!')

export function declareLockCommand(lock: Command): void {
  withLockArguments(lock)
    .addHelpText(
      'after',
      `
The command gets the token of the lock as MPREG_LOCK_TOKEN. It is stopped when the lock is lost; the exit code is then ${EXIT_LOST}.`,
    )
    .option('--holders <n>', 'how many may hold the lock at once', positiveInteger)
    .option('--wait <seconds>', 'give up after this long; default: never', positiveSeconds)
    .action((name: string, words: string[], flags: LockFlags) =>
      withGroup(
        flags,
        async (client) => {
          const { holders, lease: leaseSeconds, wait } = flags
          const waiting = new AbortController()
          const listening = onInterrupt(() => waiting.abort(aborted()))
          const options = {
            leaseSeconds,
            info: infoOf(words),
            signal: waiting.signal,
            holders,
            timeoutMs: wait && wait * 1000,
          }
          const lease = await client.coordination.lock(name, options).finally(listening)
          try {
            process.exitCode = await runHeld(words, lease, leaseSeconds)
          } finally {
            await lease.release()
          }
        },
        LASTING,
      ),
    )
}

export function declareLeadCommand(lead: Command): void {
  withLockArguments(lead).action((name: string, words: string[], flags: LockFlags) =>
    withGroup(
      flags,
      async (client) => {
        let isRunning = false
        let isEnding = false
        const leader = client.coordination.lead(
          name,
          async (lease) => {
            notice(`This machine leads ${name}.`)
            isRunning = true
            process.exitCode = await runHeld(words, lease, flags.lease)
            isRunning = false
            if (isEnding) void leader.stop()
            else if (lease.signal.aborted)
              notice(`Another machine may lead ${name} now. This machine waits for its turn.`)
          },
          { leaseSeconds: flags.lease, info: infoOf(words) },
        )
        let isAborted = false
        // If the child command is running, it receives the signal, and this process ends when the
        // child does.
        const listening = onInterrupt(() => {
          isEnding = true
          if (isRunning) return
          isAborted = true
          void leader.stop()
        })
        await leader.ended.finally(listening)
        if (isAborted) throw aborted()
      },
      LASTING,
    ),
  )
}

export function declareKvCommands(kv: Command): void {
  const key = 'name of the value, such as shop/limit'
  connecting(kv.command('get'))
    .description('Print a value.')
    .argument('<key>', key)
    .action((name: string, flags: ConnectionFlags) =>
      withGroup(flags, async (client) => {
        const found = await exactValues(client).get(name)
        if (found === undefined) throw new CommandFailure(`There is no ${name}.`)
        print(JSON.stringify(found.value))
      }),
    )

  withRevisionOption(kv.command('set'))
    .description('Set a value. It is JSON, or else plain text.')
    .argument('<key>', key)
    .argument('<value>', 'the new value')
    .action((name: string, word: string, flags: WriteFlags) =>
      withGroup(flags, async ({ coordination }) =>
        written(
          name,
          await coordination.set(name, value(word), flags.revision, currentUser()),
          'Set',
        ),
      ),
    )

  withRevisionOption(kv.command('delete'))
    .description('Delete a value.')
    .argument('<key>', key)
    .action((name: string, flags: WriteFlags) =>
      withGroup(flags, async ({ coordination }) =>
        written(name, await coordination.delete(name, flags.revision, currentUser()), 'Deleted'),
      ),
    )

  connecting(kv.command('list'))
    .description('List all values whose key begins with a prefix.')
    .argument('[prefix]', 'default: all', '')
    .addOption(formatOption('table'))
    .action((prefix: string, { format = 'table', ...flags }: ConnectionFlags & FormatFlags) =>
      withGroup(flags, async (client) => {
        const values = await exactValues(client).list(prefix)
        if (format !== 'table') return printBody(JSON.stringify({ values }), format)
        const rows = values.map(({ key: name, revision, value: found }) => [
          name,
          JSON.stringify(found),
          `${revision}`,
        ])
        printTable({ head: ['Key', 'Value', 'Revision'], rows })
      }),
    )

  connecting(kv.command('watch'))
    .description(
      'Print changes of all values whose key begins with a prefix, one JSON object a line, until interrupted.',
    )
    .argument('[prefix]', 'default: all', '')
    .option(
      '--after <revision>',
      'begin with the first change after this revision; default: from now on',
      Number,
    )
    .option('--current', 'first print the values that are there')
    .option('--count <n>', 'end after <n> lines', positiveInteger)
    .action((prefix: string, { after, count, current = false, ...flags }: WatchFlags) =>
      withGroup(
        flags,
        async (client) => {
          let seen = 0
          for await (const change of exactValues(client).watch(prefix, { current, after })) {
            process.stdout.write(`${jsonLine(change)}\n`)
            if (++seen === count) break
          }
        },
        LASTING,
      ),
    )
}

interface WatchFlags extends ConnectionFlags {
  readonly after?: number
  readonly count?: number
  readonly current?: boolean
}

export function declareRaftCommands(raft: Command): void {
  declareRecoveryCommands(raft)
  connecting(raft.command('status'))
    .description(
      'Show the members of the coordination group, its leader, and which members are unreachable.',
    )
    .addOption(formatOption('table'))
    .action(({ format = 'table', ...flags }: ConnectionFlags & FormatFlags) =>
      withGroup(flags, async (client) => {
        const { text } = await client.callRaw({}, 'raft_status')
        if (format !== 'table') return printBody(text, format)
        const status = JSON.parse(text) as {
          leader: string | null
          readonly waits_because?: string
          term: number
          missing: readonly string[]
          members: readonly object[]
        }
        const rows = status.members.map((member) => {
          const node = String(memberAt(member, 'node'))
          const role = node === status.leader ? 'leads' : 'follows'
          const state = status.missing.includes(node) ? 'away' : role
          return [
            node,
            memberAt(member, 'votes') === true ? state : 'joins',
            String(memberAt(member, 'match_index') ?? '-'),
          ]
        })
        printTable({ title: `Term ${status.term}`, head: ['Member', 'State', 'Log'], rows })
        if (status.leader === null)
          throw new CommandFailure([
            `There is no leader. Unreachable members: ${status.missing.join(', ') || 'none'}.`,
            ...(status.waits_because ? [`${status.waits_because}.`] : []),
          ])
      }),
    )

  connecting(raft.command('hand-over'))
    .description(
      'Transfer leadership to another member, before stopping the leader for a long time.',
    )
    .argument('[node]', 'URL of the next leader; default: the member that is most up to date')
    .action((node: string | undefined, flags: ConnectionFlags) =>
      withGroup(flags, async (client) => {
        if (!(await client.call('raft_hand_over', node ?? null)))
          throw new CommandFailure(
            `${node === undefined ? 'No member can' : `${node} cannot`} take over: mpreg raft status shows the members.`,
          )
        printResult('✅', 'The leader hands over.')
      }),
    )

  connecting(raft.command('replace'))
    .description('Readmit a member that has lost its storage to the group.')
    .argument('<node>', 'URL of the member, which must be running with empty storage')
    .action((node: string, flags: ConnectionFlags) =>
      withGroup(flags, async (client) => {
        while (!(await client.call('raft_replace', node))) await sleep(REPLACE_RETRY_MS)
        printResult('✅', `${node} has the log, and votes again.`)
      }),
    )
}

function declareRecoveryCommands(raft: Command): void {
  connecting(raft.command('backup'))
    .description('Save all shared settings in a file.')
    .argument('<file>', 'the new file')
    .action((file: string, flags: ConnectionFlags) =>
      withGroup(flags, async (client) => {
        const backup = await readBackup(client)
        saveBackup(backup, file)
        printResult('✅', `${file} has ${backup.values.length} settings.`)
      }),
    )

  connecting(raft.command('restore'))
    .description('Restore shared settings from a backup into an existing or new group.')
    .argument('<file>', 'the backup')
    .option('--replace', 'overwrite existing settings, and delete those that are not in the backup')
    .action(
      (file: string, { replace, ...flags }: ConnectionFlags & { readonly replace?: boolean }) =>
        withGroup(flags, async (client) => {
          const backup = loadBackup(file)
          const deleted = await restoreBackup(client, backup, replace === true)
          printResult('✅', `Restored ${backup.values.length} settings, and deleted ${deleted}.`)
        }),
    )

  connecting(raft.command('recover'))
    .description(
      'Continue with a single member after most others are permanently lost. Name the surviving member with --url.',
    )
    .argument(
      '<lost...>',
      'URLs of the lost nodes; they must never start again with their old storage',
    )
    .action((lost: string[], flags: ConnectionFlags) =>
      withGroup(flags, async (client) => {
        await client.call('raft_recover', lost)
        printResult(
          '✅',
          'This member now leads a group of one. Add the other members, each with an empty storage:',
        )
        for (const node of lost) process.stdout.write(`mpreg raft replace ${printable(node)}\n`)
      }),
    )
}

const REPLACE_RETRY_MS = 200

function withLockArguments(command: Command): Command {
  return connecting(command)
    .argument('<name>', 'name of the lock')
    .argument('<command...>', 'what to run, after --')
    .option(
      '--lease <seconds>',
      'release it to others if this machine is unresponsive for this long',
      positiveSeconds,
      10,
    )
}

function withRevisionOption(command: Command): Command {
  return connecting(command).option(
    '--revision <n>',
    'only if the key has this revision; 0: only if it does not exist',
    Number,
  )
}

function written(name: string, revision: number | undefined, done: string): void {
  if (revision === undefined)
    throw new CommandFailure(
      `${name} has a different revision, because it was changed in the meantime.`,
    )
  printResult('✅', `${done} ${name}, revision ${revision}.`)
}

/** Identifies the user who runs this command, for the audit log. */
function currentUser(): string {
  try {
    return `${userInfo().username} on ${hostname()}`
  } catch {
    // In a container the user may have no name.
    return hostname()
  }
}

function infoOf(words: readonly string[]): string {
  return `${words[0]} on ${hostname()}, process ${process.pid}`
}
