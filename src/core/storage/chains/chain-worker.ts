/**
 * The worker thread that keeps a ledger file open. It blocks on disk I/O so that the main thread
 * does not have to.
 */
import { type MessagePort, workerData } from 'node:worker_threads'
import { type Failure, failureOf } from '../errors.ts'
import { type ChainDatabase, type ChainFileOptions, openChainDatabase } from './chain-database.ts'

export interface ChainWorkerInit {
  readonly options: ChainFileOptions
  readonly port: MessagePort
}

export interface AskedRows {
  readonly method: Exclude<keyof ChainDatabase, 'remark'>
  readonly args: readonly unknown[]
}

/**
 * A reply from the worker. Replies are sent in request order, and the first one reports whether the
 * file was opened.
 */
export type AnsweredRows = { readonly value: unknown } | Failure

const { options, port } = workerData as ChainWorkerInit

function answerTo(work: () => unknown): AnsweredRows {
  try {
    return { value: work() }
  } catch (error) {
    return failureOf(error)
  }
}

let database: ChainDatabase | undefined
const opening = answerTo(() => {
  database = openChainDatabase(options)
  return database.remark
})
port.postMessage(opening)
if (database === undefined) port.close()

port.on('message', ({ args, method }: AskedRows) => {
  const work = (database as ChainDatabase)[method] as (...given: readonly unknown[]) => unknown
  port.postMessage(answerTo(() => work(...args)))
  if (method === 'close') port.close()
})
