/** Runs the programs in programs/. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import path from 'node:path'
import { expect, onTestFinished } from 'vitest'

export async function startProgram(variant: string, file = 'stopping.ts', env = {}) {
  const child = spawn(
    process.execPath,
    [path.join(import.meta.dirname, 'programs', file), variant],
    {
      env: {
        ...process.env,
        INVOCATION_ID: undefined,
        NOTIFY_SOCKET: undefined,
        SYSTEMD_EXEC_PID: undefined,
        ...env,
      },
    },
  )
  onTestFinished(() => void child.kill('SIGKILL'))
  const output = { out: '', log: '' }
  child.stdout.on('data', (text) => (output.out += text))
  child.stderr.on('data', (text) => (output.log += text))
  const ended = once(child, 'close')
  const lines = () => output.out.split('\n').slice(0, -1)
  await expect.poll(() => (child.exitCode === null ? lines().length : output.log)).toBe(1)
  return {
    url: `http://127.0.0.1:${lines()[0]}/`,
    /** Resolves with the exit code and the signal. */
    ended,
    steps: () => lines().slice(1),
    log: () => output.log,
    printed: (line: string) => expect.poll(lines).toContain(line),
    goOn: () => child.stdin.write('\n'),
    signal: (signal: NodeJS.Signals = 'SIGTERM') => child.kill(signal),
  }
}

export const STEPS_IN_ORDER = [
  'request began',
  'servers',
  'request ended',
  'workers',
  'invoice ended with a call',
  'clients',
  'cleanup with 0 listeners',
]

/** Sends the signal while a request is in progress that will later create work for a consumer. */
export async function stopDuringWork(variant: string) {
  const program = await startProgram(variant)
  const answer = fetch(program.url).then((response) => response.text())
  await program.printed('request began')
  program.signal()
  await program.printed('servers')
  program.goOn()
  expect(await answer).toBe('ordered')
  await program.printed('workers')
  await expect(fetch(program.url)).rejects.toThrow()
  program.goOn()
  return program
}
