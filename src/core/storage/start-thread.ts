import { type Transferable, Worker, type WorkerOptions } from 'node:worker_threads'

const PRELOAD =
  /(?<=^|\s)(?:--import|--require|-r|--(?:experimental-)?loader)[=\s]\s*(?:"(?:\\.|[^"\\])*"|\S+)/g
/** With Yarn's Plug'n'Play, or in a checkout, a thread needs these to load its own modules. */
const LOADER = /\.pnp\.|load-sources\.mjs/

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
    ...withoutPreloads(),
  })
}

/** A thread would run the application's preloaded modules again, and one may start this node. */
function withoutPreloads(): WorkerOptions {
  const words = process.execArgv.map((word) => (/\s/.test(word) ? JSON.stringify(word) : word))
  const preloads = [process.env.NODE_OPTIONS, ...words].join(' ').match(PRELOAD) ?? []
  const loaders = preloads.filter((option) => LOADER.test(option))
  if (loaders.length === preloads.length) return {}
  return { execArgv: [], env: { ...process.env, NODE_OPTIONS: loaders.join(' ') } }
}
