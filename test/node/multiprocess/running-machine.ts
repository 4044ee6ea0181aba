/** Runs program.ts under `mpreg run`, in its own folder. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished } from 'vitest'
import type { SettingsInput } from '../../../src/node/app/index.ts'
import { type Running, startMpreg } from '../../support/run-mpreg.ts'

const PROGRAM = fileURLToPath(new URL('./program.ts', import.meta.url))

export function machineFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'machine-'))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  return folder
}

export class RunningMachine {
  readonly folder: string
  readonly command: Running

  constructor(settings: SettingsInput = {}, count = 2, folder = machineFolder()) {
    this.folder = folder
    this.write('settings.json', JSON.stringify(settings))
    this.command = startMpreg(['run', PROGRAM, '--processes', `${count}`, folder])
    onTestFinished(async () => {
      // The second signal makes the supervisor kill its processes.
      this.command.process.kill('SIGTERM')
      this.command.process.kill('SIGINT')
      await this.command.finished
    })
  }

  /** The address that the processes share. */
  get url(): string {
    return /machine started url=(\S+)/.exec(this.command.stderr)?.[1] ?? ''
  }

  /** The individual address of the first process. */
  get firstUrl(): string {
    return /process 1 is ready .* id=(\S+)/.exec(this.command.stderr)?.[1] ?? ''
  }

  get webPort(): number {
    return Number(/^web (\d+)/m.exec(this.command.stdout)?.[1])
  }

  /** The ids of all processes that have started serving, in that order. */
  get pids(): number[] {
    return [...this.command.stdout.matchAll(/^web \d+ (\d+)/gm)].map(([, pid]) => Number(pid))
  }

  /** One entry for each execution of `work`. */
  get ran(): { id: number; pid: number }[] {
    const lines = readFileSync(join(this.folder, 'ran'), 'utf8').trim().split('\n')
    return lines.map((line) => {
      const [id, pid] = line.split(' ').map(Number) as [number, number]
      return { id, pid }
    })
  }

  /** Returns the id of the first process that had this process number. */
  pidOf(number: number): number {
    return Number(
      new RegExp(`process ${number} is ready pid=(\\d+)`).exec(this.command.stderr)?.[1],
    )
  }

  write(name: string, text: string): void {
    writeFileSync(join(this.folder, name), text)
  }

  async logged(text: string): Promise<void> {
    await expect.poll(() => this.command.stderr, { timeout: 240_000 }).toContain(text)
  }

  /** Resolves when `count` processes have started serving since the start. */
  async served(count: number): Promise<this> {
    await this.command.printed(new RegExp(`(?:^web [^]*?){${count}}\\n`, 'm'))
    await this.logged('machine started')
    return this
  }
}

export function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0)
    // A process that has exited stays a zombie if there is no init process to reap it.
    return process.platform !== 'linux' || !/\) Z /.test(readFileSync(`/proc/${pid}/stat`, 'utf8'))
  } catch {
    return false
  }
}
