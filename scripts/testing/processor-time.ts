/** Measures processor time, which depends far less than the clock on how busy the machine is. */
import { existsSync, readFileSync } from 'node:fs'

const STAT = '/proc/self/stat'
/** Linux reports processor time in these ticks, whatever the frequency of its own timer is. */
const TICK_MS = 10

/** Returns the time of this process with its threads, and of the children that it has awaited. */
export function processorMs(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1000 + endedChildrenMs()
}

/** Returns the time of the child processes that have ended. Only Linux reports it. */
export function endedChildrenMs(): number {
  if (!existsSync(STAT)) return 0
  // The fields follow the name of the command, which may contain spaces. See proc_pid_stat(5).
  const fields = readFileSync(STAT, 'utf8')
    .replace(/^.*\) /s, '')
    .split(' ')
  return (Number(fields[13]) + Number(fields[14])) * TICK_MS
}
