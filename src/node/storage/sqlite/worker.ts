/**
 * The worker thread that keeps the database open. It receives groups of calls on a message port,
 * and replies to each group once it has been committed.
 */
import type { MessagePort } from 'node:worker_threads'
import { parentPort, workerData } from 'node:worker_threads'
import { failureOf } from '../../../core/storage/errors.ts'
import {
  type Engine,
  type EngineAnswer,
  type OpenedFile,
  openEngine,
  type SqliteOptions,
} from './engine.ts'
import { type Packed, type PostedAnswer, packAnswers, unpackCalls } from './packing.ts'

export interface WorkerInit {
  readonly options: SqliteOptions
  readonly port: MessagePort
  /**
   * A shared counter that is incremented with each reply, to wake a thread that is blocked waiting
   * for one.
   */
  readonly signal: Int32Array
  /** Whether each reply is followed by an empty message to the parent thread. */
  readonly announces: boolean
}

/** A request to the worker: a packed group of calls, or a control command. */
export type Posted = Packed | 'open' | 'status' | 'scrub' | 'close'

const { announces, options, port, signal } = workerData as WorkerInit
let engine: Engine | undefined
let isTidying = false

function reply(answers: readonly PostedAnswer[]): void {
  port.postMessage(packAnswers(answers))
  Atomics.add(signal, 0, 1)
  Atomics.notify(signal, 0)
  if (announces) parentPort?.postMessage(null)
}

function posted(answer: EngineAnswer): PostedAnswer {
  return 'error' in answer ? { failure: failureOf(answer.error) } : answer
}

/** Runs the background cleanup in small steps between groups of calls. */
function tidy(): void {
  isTidying = engine?.tidy() ?? false
  if (isTidying) setImmediate(tidy)
}

port.on('message', (asked: Posted) => {
  if (engine === undefined) return
  if (asked === 'status') return reply([{ value: engine.status() }])
  if (asked === 'scrub') return reply([posted(engine.scrub())])
  if (asked === 'close') {
    engine.close()
    engine = undefined
    reply([{ value: undefined }])
    return port.close()
  }
  reply(engine.run(unpackCalls(asked as Packed)).map(posted))
  if (!isTidying) tidy()
})

try {
  engine = openEngine(options)
  const { path, remarks } = engine
  reply([{ value: { path, remarks } satisfies OpenedFile }])
} catch (error) {
  reply([{ failure: failureOf(error) }])
  port.close()
}
