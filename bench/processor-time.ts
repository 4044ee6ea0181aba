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

/** Linux counts the times in `/proc/PID/stat` in hundredths of a second. */
const TICK_US = 10_000

/**
 * Returns the processor time of a PostgreSQL server, including its processes that have ended.
 */
export function serverUs({ folder }: { readonly folder: string }): number {
  const pid = Number.parseInt(readFileSync(`${folder}/data/postmaster.pid`, 'utf8'), 10)
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim().split(' ')
  const ticks = [pid, ...children].flatMap((one) => {
    try {
      return readFileSync(`/proc/${one}/stat`, 'utf8').split(' ').slice(13, 17)
    } catch {
      // The process has just ended.
      return []
    }
  })
  return ticks.reduce((sum, count) => sum + Number(count), 0) * TICK_US
}
