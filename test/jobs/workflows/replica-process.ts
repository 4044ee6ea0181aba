/** Starts a program of the long tests as a replica, and collects the events that it prints. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { expect } from 'vitest'

const COMPILE_CACHE = join(import.meta.dirname, '../../../node_modules/.cache/soak-program')

export function startReplica<Event>(
  program: string,
  variables: Readonly<Record<string, string>>,
  events: Event[],
) {
  const child = spawn(process.execPath, [join(import.meta.dirname, program)], {
    env: { ...process.env, ...variables, NODE_COMPILE_CACHE: COMPILE_CACHE },
    stdio: 'pipe',
  })
  const ready = Promise.withResolvers<void>()
  let log = ''
  child.stderr.setEncoding('utf8').on('data', (part: string) => {
    log = (log + part).slice(-4_000)
  })
  createInterface(child.stdout).on('line', (line) => {
    if (line === 'ready') ready.resolve()
    else events.push(JSON.parse(line))
  })
  const ended = once(child, 'close')
  void ended.then(() => ready.reject(new Error(`a replica did not start:\n${log}`)))
  ready.promise.catch(() => {})
  return {
    pid: child.pid as number,
    ready: ready.promise,
    /**
     * Stops the replica as a service manager does, which kills it after a time of grace.
     * @returns Whether it has stopped within that time.
     */
    async stop(graceMs: number): Promise<boolean> {
      expect(child.kill('SIGTERM'), `a replica ended by itself:\n${log}`).toBe(true)
      const timer = setTimeout(() => child.kill('SIGKILL'), graceMs)
      const [, signal] = await ended.finally(() => clearTimeout(timer))
      return signal !== 'SIGKILL'
    },
    async kill(): Promise<void> {
      child.kill('SIGKILL')
      const [, signal] = await ended
      expect(signal, `a replica ended by itself:\n${log}`).toBe('SIGKILL')
    },
  }
}
