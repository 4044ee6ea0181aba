/**
 * The command that `mpreg lock` and `mpreg lead` run. What it has started ends with it, before
 * somebody else can have the lock.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { constants as system } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import type { HeldLease } from '../client-node.ts'
import { CommandFailure } from './output/outcome.ts'
import { notice } from './output/remark.ts'
import { ENDING_SIGNALS } from './terminal/interrupt.ts'

/** Of EX_TEMPFAIL in sysexits.h: another attempt may succeed. */
export const EXIT_LOST = 75
/**
 * Stopping is asked for first; what ignores that is ended before somebody else can have the lock.
 */
const KILL_AFTER_SHARE = 0.1
/** For what a stopped command leaves behind, while the lock is held. */
const LEFTOVERS_MS = 10_000
/** After SIGKILL. Whatever is still listed then has ended, and waits for its parent to notice. */
const KILLED_MS = 1_000
const LOOK_MS = 20

/**
 * Runs a command while the lock is held.
 * @returns its exit code; EXIT_LOST if the lock was lost
 */
export async function runHeld(
  words: readonly string[],
  { signal, token }: HeldLease,
  leaseSeconds: number,
): Promise<number> {
  // At a terminal the command stays in the group of this process, or it could not ask for a
  // password there.
  const table = process.stdin.isTTY ? (await import('../debug/index.ts')).processTable : undefined
  const forward = (name: NodeJS.Signals): void => command.send(name)
  const kill = (): void => command.send('SIGKILL')
  let killing: NodeJS.Timeout | undefined
  const stop = (): void => {
    notice('The lock is lost: the command is stopped.')
    command.send('SIGTERM')
    killing = setTimeout(kill, leaseSeconds * 1000 * KILL_AFTER_SHARE)
  }
  // Before the command begins: a signal may come at once.
  for (const name of ENDING_SIGNALS) process.on(name, forward)
  const command = new HeldCommand(words, { MPREG_LOCK_TOKEN: `${token}` }, table)
  // Nobody would renew the lock.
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
  // Also if the first line of a script names a program that is not there.
  if (code === 'ENOENT') return 'there is no such program, or not the one that its first line names'
  return message
}

type ProcessTable = () => readonly { readonly pid: number; readonly ppid: number }[]

/**
 * A command and the processes that it has started: those of its process group or, without one,
 * those that descend from it.
 */
class HeldCommand {
  /** Its exit code, or 128 and the number of the signal that ended it, as in a shell. */
  readonly ended: Promise<number>
  readonly #child: ChildProcess
  /** Undefined: the command has a process group. */
  readonly #table: ProcessTable | undefined
  /** As `process.kill` takes them: a negative number is a group. */
  readonly #targets = new Set<number>()
  readonly #sent = new Set<NodeJS.Signals>()

  constructor(
    [program = '', ...args]: readonly string[],
    env: Readonly<Record<string, string>>,
    table: ProcessTable | undefined,
  ) {
    this.#table = table
    this.#child = spawn(program, args, {
      stdio: 'inherit',
      detached: table === undefined,
      env: { ...process.env, ...env },
    })
    const { pid } = this.#child
    if (pid !== undefined) this.#targets.add(table === undefined ? -pid : pid)
    this.ended = new Promise((resolve, reject) => {
      this.#child.once('error', (error) =>
        reject(new CommandFailure(`${program} can not be run: ${startProblem(error, program)}`)),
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
    // Those that were found before count even if their parent has ended since. Parents come before
    // their children.
    const rows = this.#table?.() ?? []
    for (const { pid, ppid } of [...rows].sort((a, b) => a.pid - b.pid))
      if (this.#targets.has(ppid)) this.#targets.add(pid)
    for (const target of this.#targets) deliver(target, signal)
  }

  /** Waits for what the command has left behind, and ends it after a while. */
  async endLeftovers(): Promise<void> {
    await this.#endBy('SIGTERM', LEFTOVERS_MS)
    await this.#endBy('SIGKILL', KILLED_MS)
  }

  async #endBy(signal: NodeJS.Signals, ms: number): Promise<void> {
    const isAlive = (): boolean => [...this.#targets].some((target) => deliver(target, 0))
    if (!isAlive()) return
    // Many programs end at once on a second signal of the same kind.
    if (!this.#sent.has(signal)) this.send(signal)
    const endMs = performance.now() + ms
    while (isAlive() && performance.now() < endMs) {
      if (signal !== 'SIGKILL' && this.#sent.has('SIGKILL')) return
      await sleep(LOOK_MS)
    }
  }
}

/** @returns false if there is no such process any more */
function deliver(target: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(target, signal)
  } catch {
    return false
  }
}
