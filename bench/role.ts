/**
 * The processes of a benchmark. Each contender's server and client runs in its own process, called
 * a "role" (one file in roles/), so that no two of them share a heap, the JIT compiler's type
 * feedback or an event loop. The benchmark requests one operation at a time, and all other roles
 * stay idle.
 *
 * This file implements both ends of the protocol: {@link startRole} for the benchmark and
 * {@link serveRole} for the role.
 */
import { type ChildProcess, fork, spawnSync } from 'node:child_process'

/** The operations that a role offers. Each one takes and returns plain data. */
export type Operations = Readonly<Record<string, (input: never) => unknown>>

export interface Role<O extends Operations> {
  readonly pid: number
  ask<K extends keyof O & string>(
    operation: K,
    input: Parameters<O[K]>[0],
  ): Promise<Awaited<ReturnType<O[K]>>>
  stop(): Promise<void>
}

interface Question {
  readonly operation: string
  readonly input: unknown
}

type Answer = { readonly result: unknown } | { readonly failure: string }

/**
 * Starts a role and waits until it is ready for requests.
 * @param input The value that {@link roleInput} returns in the role.
 * @param environment Environment variables in addition to those of this process.
 * @param execPath The runtime, which takes `nodeOptions` as its options.
 */
export async function startRole<O extends Operations>(
  file: URL,
  input: unknown = null,
  nodeOptions: readonly string[] = [],
  environment: Readonly<Record<string, string>> = {},
  execPath = process.execPath,
): Promise<Role<O>> {
  const env = { ...process.env, ...environment }
  const child = fork(file, [JSON.stringify(input)], {
    env,
    execPath,
    execArgv: [...nodeOptions],
    serialization: 'json',
  })
  const name = file.pathname.replace(/.*\//, '')
  await answerOf(child, name)
  return {
    pid: child.pid as number,
    async ask(operation, question) {
      child.send({ operation, input: question } satisfies Question)
      return (await answerOf(child, name)) as never
    },
    stop() {
      if (child.exitCode !== null || child.signalCode !== null) return Promise.resolve()
      const gone = new Promise<void>((resolve) => child.once('exit', () => resolve()))
      child.disconnect()
      return gone
    },
  }
}

/**
 * Pins the event loop of a role to one processor. Its other threads remain unpinned. This has no
 * effect if the system lacks `taskset` or that processor.
 *
 * Without pinning, the scheduler decides which processes share a processor. For a server and its
 * client, that choice matters more than the few percent that some benchmarks try to detect.
 */
export function pin({ pid }: { readonly pid: number }, processor: number): void {
  spawnSync('taskset', ['--cpu-list', '--pid', String(processor), String(pid)], { stdio: 'ignore' })
}

/**
 * Gives the event loop of a role real-time priority, so that it runs ahead of all ordinary
 * processes whenever it has work. Measurements then do not depend on the scheduler, and depend
 * little on other load on the machine. The role's other threads get the next lower priority, so
 * that the event loop never waits for them.
 * @returns False if the system has no `chrt` or does not permit the change.
 */
export function reserve({ pid }: { readonly pid: number }): boolean {
  const others = ['--all-tasks', '--fifo', '--pid', '1', String(pid)]
  const loop = ['--fifo', '--pid', '2', String(pid)]
  return [others, loop].every((args) => spawnSync('chrt', args).status === 0)
}

function answerOf(child: ChildProcess, name: string): Promise<unknown> {
  return new Promise((resolve, reject) => {
    function onMessage(answer: Answer): void {
      child.off('exit', onExit)
      if ('failure' in answer) reject(new Error(`${name}: ${answer.failure}`))
      else resolve(answer.result)
    }
    function onExit(code: number | null, signal: string | null): void {
      child.off('message', onMessage)
      reject(new Error(`${name} ended unasked (${signal ?? code})`))
    }
    child.once('message', onMessage)
    child.once('exit', onExit)
  })
}

/** Returns the input that the benchmark passed to this role when it started it. */
export function roleInput<T>(): T {
  return JSON.parse(process.argv[2] ?? 'null') as T
}

/**
 * Tells the benchmark that the role is ready, handles its requests one at a time, and exits the
 * process when the benchmark disconnects.
 */
export function serveRole(operations: Operations): void {
  process.on('message', async ({ operation, input }: Question) => {
    try {
      const perform = operations[operation] as ((input: unknown) => unknown) | undefined
      if (perform === undefined) throw new Error(`no operation '${operation}'`)
      process.send?.({ result: (await perform(input)) ?? null } satisfies Answer)
    } catch (error) {
      process.send?.({ failure: (error as Error).stack ?? String(error) } satisfies Answer)
    }
  })
  process.on('disconnect', () => process.exit())
  process.send?.({ result: null } satisfies Answer)
}
