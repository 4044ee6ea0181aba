/**
 * Gets the options of next.config that change the files of `mpreg init`, by running that file as
 * `next dev` does. It runs in a child process, because it may print, exit or leave timers behind.
 */
import { spawnSync } from 'node:child_process'
import { nextConfigIn } from '../../../core/files/index.ts'
import { firstLine } from '../output/outcome.ts'

export interface NextOptions {
  /** The name of the configuration file, if there is one. */
  readonly file: string | undefined
  readonly basePath: string
  readonly pageExtensions: readonly string[]
  readonly output?: string
  readonly hasRoutingRules?: boolean
  /** Why the file could not be run. The options then have their default values. */
  readonly failure?: string
}

const DEFAULTS = { basePath: '', pageExtensions: ['tsx', 'ts', 'jsx', 'js'] }
const RUN_MS_MAX = 60_000

/**
 * The loader of Next.js also reads the `.env` files and compiles TypeScript. Without it, as before
 * the installation, Node.js imports the file itself. The answer goes to file descriptor 3.
 */
const PROGRAM = `
const phase = 'phase-development-server'
async function load() {
  let loader
  try {
    loader = require('next/dist/server/config').default
  } catch {}
  if (loader) return loader(phase, process.cwd())
  const { default: config } = await import('./' + process.argv[1])
  return typeof config === 'function' ? config(phase, { defaultConfig: ${JSON.stringify(DEFAULTS)} }) : config
}
load()
  .then(({ basePath, output, pageExtensions, redirects, rewrites }) => ({
    basePath: basePath || undefined,
    output,
    pageExtensions: pageExtensions?.map(String),
    hasRoutingRules: Boolean(redirects || rewrites),
  }))
  .catch((error) => ({ failure: String(error?.message ?? error).trim().split('\\n')[0] }))
  .then((answer) => {
    require('node:fs').writeSync(3, JSON.stringify(answer))
    process.exit()
  })`

export function nextOptionsIn(folder: string): NextOptions {
  const file = nextConfigIn(folder)
  if (file === undefined) return { ...DEFAULTS, file }
  const { error, output, signal, status } = spawnSync(process.execPath, ['-e', PROGRAM, file], {
    cwd: folder,
    env: { ...process.env, NODE_ENV: 'development' },
    stdio: ['ignore', 'ignore', 'ignore', 'pipe'],
    encoding: 'utf8',
    timeout: RUN_MS_MAX,
    killSignal: 'SIGKILL',
  })
  const answer = output?.[3]
  if (answer) return { ...DEFAULTS, file, ...JSON.parse(answer) }
  const failure = error ? firstLine(error) : `it exited with ${signal ?? status}`
  return { ...DEFAULTS, file, failure }
}
