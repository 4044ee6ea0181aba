/**
 * Runs the child command of `mpreg lock` and `mpreg lead`. When the command is stopped, the
 * processes that it started are stopped too, before another client can acquire the lock.
 */

import { type ChildProcess, spawn } from 'node:child_process'
import { constants as system } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import type { HeldLease } from '../../client-node.ts'
import { isJsonMode } from './output/json-mode.ts'
import { CommandFailure } from './output/outcome.ts'
import { notice } from './output/remark.ts'
import { ENDING_SIGNALS } from './terminal/interrupt.ts'

/**
 * The exit code for a lost lock. It is EX_TEMPFAIL from sysexits.h, which means that a retry may
 * succeed.
 */
export const EXIT_LOST = 75
/**
 * The delay between SIGTERM and SIGKILL after the lock is lost, as a fraction of the lease. A
 * process that ignores SIGTERM is thus killed before another client can acquire the lock.
 */
const KILL_AFTER_LEASE_FRACTION = 0.1
/**
 * How long the remaining processes of a stopped command get to exit after SIGTERM. The lock is not
 * released during this time.
 */
const LEFTOVERS_MS = 10_000
/**
 * How long to wait after SIGKILL. Any process that is still listed then is a zombie that its parent
 * has not reaped yet.
 */
const KILLED_MS = 1_000
const POLL_INTERVAL_MS = 20

/**
 * Runs a command while the lock is held.
 * @returns The command's exit code, or `EXIT_LOST` if the lock was lost.
 */
export async function runHeld(
  words: readonly string[],
  { signal, token }: HeldLease,
  leaseSeconds: number,
): Promise<number> {
  // On a terminal the command stays in this process group; otherwise it could not prompt for a
  // password.
  const table = process.stdin.isTTY ? (await import('../debug/index.ts')).processTable : undefined
  const forward = (name: NodeJS.Signals): void => command.send(name)
  const kill = (): void => command.send('SIGKILL')
  let killing: NodeJS.Timeout | undefined
  const stop = (): void => {
    notice('The lock is lost: the command is stopped.')
    command.send('SIGTERM')
    killing = setTimeout(kill, leaseSeconds * 1000 * KILL_AFTER_LEASE_FRACTION)
  }
  // Install the handlers before starting the command, because a signal may arrive immediately.
  for (const name of ENDING_SIGNALS) process.on(name, forward)
  const command = new HeldCommand(words, { MPREG_LOCK_TOKEN: `${token}` }, table)
  // Kill the command if this process exits, because the lock would no longer be renewed.
  process.on('exit', kill)
  signal.addEventListener('abort', stop)
  if (signal.aborted) stop()
  try {
    const code = await command.ended
    if (command.wasSignalled) await command.endLeftovers()
    return signal.aborted ? EXIT_LOST : code
  } finally {
    clearTimeout(killing)
    signal.removeEventListener('abort', stop)
    process.off('exit', kill)
    for (const name of ENDING_SIGNALS) process.off(name, forward)
  }
}

function startProblem({ code, message }: NodeJS.ErrnoException, program: string): string {
  if (code === 'EACCES') return `it is not executable. Try chmod +x ${program}`
  // ENOENT also occurs if a script's shebang line names an interpreter that does not exist.
  if (code === 'ENOENT')
    return 'the program does not exist, or the interpreter in its first line does not'
  return message
}

type ProcessTable = () => readonly { readonly pid: number; readonly ppid: number }[]

/**
 * A child command and the processes that it has started. These are the members of its process group
 * or, if it has no group of its own, its descendants.
 */
class HeldCommand {
  /**
   * Resolves with the command's exit code. If a signal ended the command, the code is 128 plus the
   * signal number, as in a shell.
   */
  readonly ended: Promise<number>
  readonly #child: ChildProcess
  /**
   * Lists processes, to find the command's descendants. It is undefined if the command has its own
   * process group.
   */
  readonly #table: ProcessTable | undefined
  /**
   * The processes to signal, in the form that `process.kill` accepts: a negative number is a
   * process group.
   */
  readonly #targets = new Set<number>()
  readonly #sent = new Set<NodeJS.Signals>()

  constructor(
    [program = '', ...args]: readonly string[],
    env: Readonly<Record<string, string>>,
    table: ProcessTable | undefined,
  ) {
    this.#table = table
    this.#child = spawn(program, args, {
      stdio: ['inherit', isJsonMode() ? 2 : 'inherit', 'inherit'],
      detached: table === undefined,
      env: { ...process.env, ...env },
    })
    const { pid } = this.#child
    if (pid !== undefined) this.#targets.add(table === undefined ? -pid : pid)
    this.ended = new Promise((resolve, reject) => {
      this.#child.once('error', (error) =>
        reject(new CommandFailure(`${program} cannot be run: ${startProblem(error, program)}`)),
      )
      this.#child.once('exit', (code, name) =>
        resolve(code ?? 128 + (name === null ? 0 : system.signals[name])),
      )
    })
  }

  get wasSignalled(): boolean {
    return this.#sent.size > 0
  }

  send(signal: NodeJS.Signals): void {
    this.#sent.add(signal)
    // Descendants found earlier remain targets even if their parent has exited since. Sorting by
    // pid normally visits parents before their children.
    const rows = this.#table?.() ?? []
    for (const { pid, ppid } of [...rows].sort((a, b) => a.pid - b.pid))
      if (this.#targets.has(ppid)) this.#targets.add(pid)
    for (const target of this.#targets) deliver(target, signal)
  }

  /**
   * Sends SIGTERM to the command's remaining processes, and SIGKILL if they do not exit in time.
   */
  async endLeftovers(): Promise<void> {
    await this.#endBy('SIGTERM', LEFTOVERS_MS)
    await this.#endBy('SIGKILL', KILLED_MS)
  }

  async #endBy(signal: NodeJS.Signals, ms: number): Promise<void> {
    const isAlive = (): boolean => [...this.#targets].some((target) => deliver(target, 0))
    if (!isAlive()) return
    // Do not repeat a signal: many programs exit immediately when they receive the same signal
    // twice.
    if (!this.#sent.has(signal)) this.send(signal)
    const endMs = performance.now() + ms
    while (isAlive() && performance.now() < endMs) {
      if (signal !== 'SIGKILL' && this.#sent.has('SIGKILL')) return
      await sleep(POLL_INTERVAL_MS)
    }
  }
}

/**
 * Sends a signal to a process or process group.
 * @returns False if the target no longer exists.
 */
function deliver(target: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(target, signal)
  } catch {
    return false
  }
}
