/**
 * Gets the options of next.config that change the files of `mpreg init`, by running that file as
 * `next dev` does. It runs in a child process, because it may print, exit or leave timers behind.
 */
import { spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { nextConfigIn, readTextFileSync } from '../../../core/files/index.ts'
import { firstLine } from '../output/outcome.ts'
import { installedPackage } from './manifests.ts'

export interface NextOptions {
  /** The name of the configuration file, if there is one. */
  readonly file: string | undefined
  readonly basePath: string
  readonly pageExtensions: readonly string[]
  readonly output?: string
  readonly trailingSlash?: boolean
  readonly hasRoutingRules?: boolean
  /** Why the file could not be run. The options then have their default values. */
  readonly failure?: string
}

const DEFAULTS = { basePath: '', pageExtensions: ['tsx', 'ts', 'jsx', 'js'] }
const RUN_MS_MAX = 60_000

/**
 * The loader of Next.js also reads the `.env` files and compiles TypeScript. Without it, as before
 * the installation, the runtime imports the file itself. Bun would download a missing package, so
 * the program asks for the loader only if Next.js is installed.
 */
const PROGRAM = `
const { answerFile, file, hasNext } = JSON.parse(process.argv.at(-1))
const phase = 'phase-development-server'
async function load() {
  let loader
  try {
    if (hasNext || process.versions.pnp) loader = require('next/dist/server/config').default
  } catch {}
  if (loader) return loader(phase, process.cwd())
  const { default: config } = await import('./' + file)
  return typeof config === 'function' ? config(phase, { defaultConfig: ${JSON.stringify(DEFAULTS)} }) : config
}
load()
  .then(({ basePath, output, pageExtensions, redirects, rewrites, trailingSlash }) => ({
    basePath: basePath || undefined,
    output,
    trailingSlash,
    pageExtensions: pageExtensions?.map(String),
    hasRoutingRules: Boolean(redirects || rewrites),
  }))
  .catch((error) => ({ failure: String(error?.message ?? error).trim().split('\\n')[0] }))
  .then((answer) => {
    require('node:fs').writeFileSync(answerFile, JSON.stringify(answer))
    process.exit()
  })`

export function nextOptionsIn(folder: string): NextOptions {
  const file = nextConfigIn(folder)
  if (file === undefined) return { ...DEFAULTS, file }
  const scratch = mkdtempSync(path.join(tmpdir(), 'mpreg-init-'))
  const answerFile = path.join(scratch, 'options.json')
  const hasNext = installedPackage(folder, 'next') !== undefined
  const args = ['-e', PROGRAM, JSON.stringify({ answerFile, file, hasNext })]
  try {
    const { error, signal, status } = spawnSync(process.execPath, args, {
      cwd: folder,
      env: { ...process.env, NODE_ENV: 'development' },
      stdio: 'ignore',
      timeout: RUN_MS_MAX,
      killSignal: 'SIGKILL',
    })
    const answer = existsSync(answerFile)
      ? JSON.parse(readTextFileSync(answerFile))
      : { failure: error ? firstLine(error) : `it exited with ${signal ?? status}` }
    return { ...DEFAULTS, file, ...answer }
  } finally {
    rmSync(scratch, { recursive: true, force: true })
  }
}
