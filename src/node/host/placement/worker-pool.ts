/**
 * Runs CPU-bound functions in worker threads so that they do not block the event loop.
 *
 * A worker imports the user's module once and calls one of its exports for each call. The pool
 * starts on the first call, so a node without such functions has no threads.
 */

import { availableParallelism } from 'node:os'
import { pathToFileURL } from 'node:url'
import type { Piscina } from 'piscina'
import { type LogScope, loggedError, markAnswered, silentLog } from '../../../core/base/index.ts'
import type { RunningCall } from '../../../core/rpc/index.ts'
import {
  answeredError,
  errorLine,
  RPC_CODES,
  RpcError,
  restoredError,
} from '../../../core/wire/index.ts'
import type { WorkerFailure, WorkerOutcome, WorkerTask } from './worker.ts'
import { workerFile } from './worker-file.ts'

/**
 * Identifies a function that runs in a worker thread by its module and export name. Arguments and
 * results are copied between threads.
 */
export interface WorkerFunction {
  /** The file path or `file:` URL of an ES module. */
  readonly module: string | URL
  readonly export: string
}

export interface WorkerPoolOptions {
  /**
   * The maximum number of threads. Null means one fewer than the number of cores, but at least one.
   * With 0 there are no threads and every call fails.
   */
  readonly threadsMax: number | null
  /** The maximum number of calls that may wait for a thread. */
  readonly queueMax: number
  /** By default, nothing is logged. */
  readonly log?: LogScope
}

export interface WorkerPoolSnapshot {
  readonly threads: number
  readonly waiting: number
  readonly completed: number
}

export type WorkerPool = ReturnType<typeof createWorkerPool>

type Pool = Piscina<WorkerTask, WorkerOutcome>

export function createWorkerPool(options: WorkerPoolOptions) {
  let pool: Promise<Pool> | undefined
  let started: Pool | undefined
  const log = (options.log ?? silentLog).scope('tasks')

  /** The number of unfinished calls that were passed to Piscina, both running and waiting. */
  let calls = 0
  const threadsMax = options.threadsMax ?? Math.max(1, availableParallelism() - 1)

  const hasRoom = (): boolean => calls < threadsMax + options.queueMax

  async function start(): Promise<Pool> {
    try {
      started = await createPool(threadsMax)
      // An error from something that a function left behind, such as a timer that throws, ends its
      // thread but not the node.
      started.on('error', (error: unknown) =>
        log.error('a worker thread failed after its call', error),
      )
      log.info(`worker threads started max=${threadsMax}`)
      return started
    } catch (error) {
      // The next call tries again.
      pool = undefined
      throw error
    }
  }

  async function outcomeOf(task: WorkerTask, signal: AbortSignal): Promise<WorkerOutcome> {
    // Calls are counted here because Piscina's `maxQueue` does not apply to tasks with a signal,
    // which wait in a separate queue.
    if (!hasRoom()) throw overloaded(calls - threadsMax)
    calls++
    try {
      pool ??= start()
      const piscina = await pool
      return await piscina.run(task, { signal })
    } catch (error) {
      if (signal.aborted) throw signal.reason
      throw error
    } finally {
      calls--
    }
  }

  return {
    /**
     * Runs a function in a worker thread. Rejects with the signal's reason once the signal has
     * aborted.
     * @param call Its wait for a thread is recorded in the place of that for the event loop.
     * @throws {RpcError} With code 503 if too many calls are waiting, with code 1003 if no threads
     *   are allowed, or with the function's own code if it threw an RPC error.
     * @throws {Error} A copy of any other error that the function threw, without its class.
     */
    async run(
      target: WorkerFunction,
      args: readonly unknown[],
      signal: AbortSignal,
      call?: Pick<RunningCall, 'meter' | 'waitMs'>,
    ) {
      const meter = call?.meter
      if (call !== undefined) call.waitMs = undefined
      if (threadsMax === 0) throw noThreads()
      const task = `${target.export} of ${moduleUrl(target.module)}`
      if (log.debugOn) log.debug(`task started ${task}`)
      try {
        const askedMs = performance.now()
        const outcome = await outcomeOf(
          { module: moduleUrl(target.module), exported: target.export, args },
          signal,
        )
        meter?.waitedForThread(performance.now() - askedMs - outcome.ranMs)
        if (!outcome.ok) throw errorOf(outcome)
        if (log.debugOn) log.debug(`task ended ${task}`)
        return outcome.value
      } catch (error) {
        if (log.debugOn) log.debug(`task failed ${task}: ${errorLine(loggedError(log, error))}`)
        throw error
      }
    },
    /** False while the queue is full, so that another call would be refused. */
    get hasRoom() {
      return hasRoom()
    },
    queueMax: options.queueMax,
    snapshot: (): WorkerPoolSnapshot => ({
      threads: started?.threads.length ?? 0,
      waiting: started?.queueSize ?? 0,
      completed: started?.completed ?? 0,
    }),
    /** Terminates the threads and any calls running in them. Never rejects. */
    async close() {
      try {
        await (await pool)?.destroy()
      } catch {
        // A pool that failed to start has already failed its calls. If it fails to terminate its
        // threads, nothing more can be done.
      }
    },
  }
}

async function createPool(threadsMax: number): Promise<Pool> {
  const { Piscina } = await import('piscina')
  // `minThreads` must be at least one. Piscina terminates the thread of an aborted call, and
  // only that minimum makes it start another for the waiting calls. Atomics are disabled
  // because a thread that waits on them is frozen between calls, so a timer left by one call
  // would fire during another.
  const atomics = 'disabled'
  return new Piscina({
    filename: workerFile(),
    minThreads: 1,
    maxThreads: threadsMax,
    idleTimeout: 30_000,
    atomics,
    ...withoutInputType(process.execArgv),
  }) as Pool
}

function overloaded(waiting: number): RpcError {
  return new RpcError({
    code: RPC_CODES.overloaded,
    message: 'overloaded',
    details: `OverloadedError: ${waiting} calls wait for a worker thread already; retry after 1 s`,
  })
}

function noThreads(): RpcError {
  return new RpcError({
    code: RPC_CODES.executionFailed,
    message: 'RPC execution failed',
    details: 'WorkerPoolError: no worker threads are allowed (rpc_worker_threads_max is 0)',
  })
}

/** Rebuilds the error that the function threw from the parts that can be copied between threads. */
function errorOf({ isAnswer, name, message, stack, stored, rpc }: WorkerFailure): Error {
  // The stored form shortens long texts.
  const copy = restoredError({ ...stored, name, message })
  const cause = copy.cause !== undefined && { cause: copy.cause }
  if (isAnswer && rpc !== undefined) return markAnswered(Object.assign(answeredError(rpc), cause))
  const error = rpc === undefined ? copy : Object.assign(new RpcError(rpc), cause)
  if (stack !== undefined) error.stack = stack
  return error
}

function moduleUrl(module: string | URL): string {
  if (module instanceof URL) return module.href
  return module.startsWith('file:') ? module : pathToFileURL(module).href
}

/** A thread inherits `--input-type` from its process, and would then refuse its entry file. */
function withoutInputType(flags: readonly string[]): { execArgv?: string[] } {
  const at = flags.findIndex((flag) => flag.startsWith('--input-type'))
  return at < 0 ? {} : { execArgv: flags.toSpliced(at, flags[at]?.includes('=') ? 1 : 2) }
}
