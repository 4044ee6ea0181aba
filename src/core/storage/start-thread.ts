import { type Transferable, Worker } from 'node:worker_threads'

/**
 * Starts the thread of a storage. A thread inherits `--input-type` from its process, and Node.js
 * then refuses a file as its entry point. A file is therefore imported by a `data:` module.
 */
export function startThread(script: URL, workerData: unknown, port?: Transferable): Worker {
  const source = encodeURIComponent(`import ${JSON.stringify(script.href)}`)
  const entry = script.protocol === 'file:' ? new URL(`data:text/javascript,${source}`) : script
  // The end of the thread must not close the descriptor that a `Scrubber` has left open.
  return new Worker(entry, {
    workerData,
    transferList: port ? [port] : [],
    trackUnmanagedFds: false,
  })
}
