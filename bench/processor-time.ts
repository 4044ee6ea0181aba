import { readdirSync, readFileSync } from 'node:fs'

/**
 * Returns the processor time of a process in microseconds, as Linux reports it for the threads that
 * are still alive.
 */
export function processorUs(pid: number): number {
  const tasks = `/proc/${pid}/task`
  return readdirSync(tasks).reduce(
    (sum, task) =>
      sum + Number.parseInt(readFileSync(`${tasks}/${task}/schedstat`, 'utf8'), 10) / 1000,
    0,
  )
}
