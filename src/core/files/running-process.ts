import { readFileSync } from 'node:fs'

/** In /proc/PID/stat, the start time is this many fields after the state. */
const START_FIELD = 19
const PS_MS_MAX = 5_000

/**
 * Returns whether a process is running on this host, for example the one that a lock file names.
 */
export function isProcessRunning(pid: number): boolean {
  try {
    process.kill(pid, 0)
    return true
  } catch (error) {
    // EPERM means that the process exists, but this user may not signal it.
    return (error as NodeJS.ErrnoException).code === 'EPERM'
  }
}

/**
 * Returns a text that tells a process from the others that have had its pid. It is empty on a
 * system that does not show when a process has started.
 * @throws {Error} If there is no such process, or if it is another user's.
 */
export function startOfProcess(pid: number): string {
  process.kill(pid, 0)
  if (process.platform === 'win32') return ''
  try {
    if (process.platform !== 'linux') return startByPs(pid)
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8')
    const ticks = stat.slice(stat.lastIndexOf(')') + 2).split(' ')[START_FIELD]
    return `${readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()} ${ticks}`
  } catch {
    return ''
  }
}

function startByPs(pid: number): string {
  const { execFileSync } = process.getBuiltinModule('node:child_process')
  return execFileSync('/bin/ps', ['-o', 'lstart=', '-p', String(pid)], {
    env: { LC_ALL: 'C', TZ: 'UTC' },
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'ignore'],
    timeout: PS_MS_MAX,
  }).trim()
}
