import { type Transferable, Worker, type WorkerOptions } from 'node:worker_threads'

const PRELOAD = /^(?:--import|--require|-r|--(?:experimental-)?loader)(?:=|$)/
/** An option, followed by its value if that is a word of its own. */
const OPTION = /-(?:"(?:\\.|[^"\\])*"|[^\s"])+(?:\s+(?!-)(?:"(?:\\.|[^"\\])*"|[^\s"])+)?/g
/** A thread refuses many options of the command line, but needs these to behave as its process. */
const INHERITED = /^(?:-C|--conditions|--preserve-symlinks|--no-warnings|--disable-warning)\b/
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
  const words = process.execArgv.map((word) =>
    word.replace(
      /^(-[\w-]+=)?(.*\s.*)$/s,
      (_, name, value) => (name ?? '') + JSON.stringify(value),
    ),
  )
  const optionsIn = (text = ''): string[] => text.match(OPTION) ?? []
  const [given, ofCommand] = [optionsIn(process.env.NODE_OPTIONS), optionsIn(words.join(' '))]
  const isPreload = (option: string): boolean => PRELOAD.test(option.split(/\s/, 1).join())
  const isUnwanted = (option: string): boolean => isPreload(option) && !LOADER.test(option)
  if (![...given, ...ofCommand].some(isUnwanted)) return {}
  const kept = [...given, ...ofCommand.filter((one) => isPreload(one) || INHERITED.test(one))]
  const NODE_OPTIONS = kept.filter((option) => !isUnwanted(option)).join(' ')
  return { execArgv: [], env: { ...process.env, NODE_OPTIONS } }
}
