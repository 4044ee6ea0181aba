/** Runs replica-program.ts in a process of its own. Linux routes all of 127.0.0.0/8 to loopback. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'

export interface ReplicaEvent {
  readonly what:
    | 'accepted'
    | 'asked'
    | 'began'
    | 'finished'
    | 'ready'
    | 'refused'
    | 'tick'
    | 'wrote'
  /** The job, its refusal, the request for the lock, the tick's due time, or the node's URL. */
  readonly id: string
  /** The fencing token of a write, or the attempt of a tick. */
  readonly number?: number
  readonly atMs: number
  readonly host: string
}

export interface ReplicaProcess {
  readonly host: string
  /** Resolves with the node's URL, or rejects if the process ends before it has one. */
  readonly ready: Promise<string>
  signal(signal: NodeJS.Signals): void
  /** Sends a signal, and resolves once the process has ended. */
  end(signal?: NodeJS.Signals): Promise<void>
}

const COMPILE_CACHE = join(import.meta.dirname, '../../../node_modules/.cache/replica-program')

let started = 0

/** @param env `DATABASE_URL`, and optionally `CLUSTER` and `LOAD`, in jobs per second. */
export function startReplica(
  env: Readonly<Record<string, string>>,
  events: ReplicaEvent[],
): ReplicaProcess {
  started++
  const host = `127.0.${1 + Math.floor(started / 250)}.${1 + (started % 250)}`
  const child = spawn(process.execPath, [join(import.meta.dirname, 'replica-program.ts')], {
    env: { ...process.env, ...env, HOST: host, NODE_COMPILE_CACHE: COMPILE_CACHE },
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  const ready = Promise.withResolvers<string>()
  let log = ''
  child.stderr.setEncoding('utf8').on('data', (part: string) => {
    log = (log + part).slice(-4_000)
  })
  createInterface(child.stdout).on('line', (line) => {
    const event: ReplicaEvent = JSON.parse(line)
    events.push(event)
    if (event.what === 'ready') ready.resolve(event.id)
  })
  const ended = once(child, 'close').then(([code]) => {
    if (code) console.error(`the replica at ${host} exited with code ${code}:\n${log}`)
    ready.reject(new Error(`the replica at ${host} did not start`))
  })
  ready.promise.catch(() => {})
  return {
    host,
    ready: ready.promise,
    signal: (signal) => void child.kill(signal),
    end(signal = 'SIGKILL') {
      child.kill(signal)
      return ended
    },
  }
}
