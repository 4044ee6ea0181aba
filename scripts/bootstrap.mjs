/**
 * Installs the dependencies when they are not what the lockfile says, so that a fresh clone needs
 * no separate set-up step.
 *
 * This file and run.mjs are the only code that must run on whatever Node.js happens to be on the
 * PATH (18 or newer), before anything is installed. Everything else runs on the pinned Node.js that
 * the installation brings along.
 */
import { spawn, spawnSync } from 'node:child_process'
import { existsSync, linkSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'

export const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '..')

/** The Node.js that runs this project: a devDependency, so that the lockfile pins it. */
export const pinnedNode = path.join(
  root,
  'node_modules',
  'node',
  'bin',
  process.platform === 'win32' ? 'node.exe' : 'node',
)

/**
 * The schema library as one file. It stands in the package's own folder, so that another version
 * does not find it.
 */
export const typeboxFile = path.join(root, 'node_modules', 'typebox', 'one-file.mjs')

/** Where Node.js keeps what it compiled of the sources. */
export const compileCache = path.join(root, 'node_modules', '.cache', 'compile')

/** Outside node_modules, because `npm ci` begins by deleting that. */
const lockFile = path.join(root, '.install.lock')

/** How long another process's work may take before we stop waiting for it. */
const LOCK_PATIENCE_MS = 10 * 60_000
const PROGRESS_INTERVAL_MS = 3000

/**
 * Brings node_modules into the state the lockfile describes; returns at once (a few milliseconds)
 * when it already is. Safe to run from several processes at the same time: one installs, the others
 * wait for it.
 *
 * @param {object} [options]
 * @param {boolean} [options.runtimeOnly] Leaves out the tools for tests, checks and benchmarks.
 * @param {(child: import('node:child_process').ChildProcess) => void} [options.onChild] Receives
 *   the npm process, so that the caller can pass signals on.
 * @throws {Error} with a sentence for the user when the installation fails
 */
export async function ensureInstalled({ runtimeOnly = false, onChild = () => {} } = {}) {
  if (!isCurrent(runtimeOnly)) {
    await withLock(lockFile, async () => {
      if (!isCurrent(runtimeOnly)) await install(runtimeOnly, onChild)
    })
  }
  if (!existsSync(path.join(root, 'dist'))) importSources()
  // Where it can not be made, the library is loaded module by module.
  if (!existsSync(typeboxFile))
    spawnSync(pinnedNode, [path.join(root, 'scripts', 'bundle-typebox.ts')], { stdio: 'ignore' })
}

/**
 * Lets programs in a checkout import 'mpreg' without a build: in the place of each compiled entry
 * of the package stands a module that passes on the source.
 */
export function importSources() {
  const dist = path.join(root, 'dist')
  rmSync(dist, { recursive: true, force: true })
  const { exports } = JSON.parse(readFileSync(path.join(root, 'package.json'), 'utf8'))
  for (const [, name] of JSON.stringify(exports).matchAll(/"\.\/dist\/([^"]+)\.js"/g)) {
    const file = path.join(dist, name)
    const source = path
      .relative(path.dirname(file), path.join(root, 'src', `${name}.ts`))
      .split(path.sep)
      .join('/')
    mkdirSync(path.dirname(file), { recursive: true })
    for (const extension of ['.js', '.d.ts'])
      writeFileSync(file + extension, `export * from '${source}'\n`)
  }
}

/**
 * npm records what it installed in node_modules/.package-lock.json, as its last act. Every required
 * package must be there in the locked version. Optional ones may be absent: they are binaries for
 * other platforms.
 */
function isCurrent(runtimeOnly) {
  if (!existsSync(pinnedNode)) return false
  const wanted = wantedPackages(runtimeOnly)
  const present = readPackages(path.join(root, 'node_modules', '.package-lock.json'))
  if (wanted.length === 0 || !present) return false
  return wanted.every(([place, want]) => {
    const have = present[place]
    return have
      ? have.version === want.version && have.integrity === want.integrity
      : want.optional === true
  })
}

/** Returns the entries of the lockfile to install. tools/runtime lists the runtime's tools. */
function wantedPackages(runtimeOnly) {
  const locked = Object.entries(readPackages(path.join(root, 'package-lock.json')) ?? {})
  return locked.filter(
    ([place, { dev, devOptional, link }]) =>
      place.includes('node_modules/') && !link && !(runtimeOnly && (dev || devOptional)),
  )
}

/** Prints how many packages have arrived, because npm itself shows no count. */
function showProgress(runtimeOnly) {
  const required = wantedPackages(runtimeOnly).filter(([, { optional }]) => !optional)
  const timer = setInterval(() => {
    const arrived = required.filter(([place]) => existsSync(path.join(root, place, 'package.json')))
    const step = arrived.length < required.length ? '' : ', setting up Node.js'
    console.error(`mpreg: ${arrived.length} of ${required.length} packages${step}`)
  }, PROGRESS_INTERVAL_MS)
  return () => clearInterval(timer)
}

function readPackages(file) {
  try {
    return JSON.parse(readFileSync(file, 'utf8')).packages
  } catch {
    return undefined
  }
}

async function install(runtimeOnly, onChild) {
  // stderr: the standard output of `mpreg … --json` belongs to its reader.
  const what = runtimeOnly ? 'Node.js and the packages that a node needs' : 'the development tools'
  console.error(`mpreg: installing ${what} (first run, or the lockfile changed) …`)
  // `npm ci` begins by deleting node_modules, which would break a tour that is still running.
  const onlyAdds = !runtimeOnly && isCurrent(true)
  const args = [
    ...(onlyAdds ? ['install', '--no-save'] : ['ci']),
    runtimeOnly ? '--omit=dev' : '--include=dev',
    '--no-audit',
    '--no-fund',
    '--ignore-scripts=false',
    '--engine-strict=false',
    '--loglevel=error',
  ]
  const [command, ...before] = npmCommand()
  const child = spawn(command, [...before, ...args], {
    cwd: root,
    stdio: ['inherit', 2, 2],
    env: installEnv(),
    shell: command.endsWith('.cmd'),
  })
  onChild(child)
  const stopProgress = showProgress(runtimeOnly)
  const code = await new Promise((resolve) => {
    child.on('error', () => resolve(-1))
    child.on('exit', resolve)
  })
  stopProgress()
  if (code !== 0)
    throw new Error(
      'the installation failed (see above): no network, or package.json and package-lock.json disagree',
    )
  if (spawnSync(pinnedNode, ['--version']).status !== 0) {
    throw new Error(
      `${pinnedNode} does not run. Were install scripts disabled? Try: npm rebuild node`,
    )
  }
}

/**
 * The npm that started us, where there is one; else the one on the PATH. Other package managers
 * would ignore our lockfile.
 */
function npmCommand() {
  const execPath = process.env.npm_execpath
  if (execPath && path.basename(execPath).startsWith('npm')) return [process.execPath, execPath]
  return [process.platform === 'win32' ? 'npm.cmd' : 'npm']
}

/**
 * A user's npm settings arrive here as variables, and some would leave out just the packages that
 * are needed.
 */
function installEnv() {
  const unwanted =
    /^npm_config_(omit|production|only|ignore_scripts|engine_strict|dry_run|global|prefix|local_prefix)$/i
  const kept = Object.entries(process.env).filter(([name]) => !unwanted.test(name))
  return { ...Object.fromEntries(kept), NODE_ENV: 'development' }
}

/**
 * Runs `work` while no other process does what the same file stands for. The file names its owner,
 * so that a killed one does not block the next.
 *
 * @template T
 * @param {string} file
 * @param {() => Promise<T>} work
 * @returns {Promise<T>}
 */
export async function withLock(file, work) {
  await takeLock(file)
  try {
    return await work()
  } finally {
    rmSync(file, { force: true })
  }
}

/** Linking makes name and content appear at once. */
async function takeLock(file) {
  const claim = `${file}.${process.pid}`
  writeFileSync(claim, String(process.pid))
  try {
    const giveUp = Date.now() + LOCK_PATIENCE_MS
    while (!tryLink(claim, file)) {
      if (!ownerAlive(file)) rmSync(file, { force: true })
      else if (Date.now() > giveUp)
        throw new Error(`another process holds ${file}; remove it if none is running`)
      else await sleep(200)
    }
  } finally {
    rmSync(claim, { force: true })
  }
}

function tryLink(claim, file) {
  try {
    linkSync(claim, file)
    return true
  } catch (error) {
    if (error.code === 'EEXIST') return false
    throw error
  }
}

function ownerAlive(file) {
  try {
    process.kill(Number(readFileSync(file, 'utf8')), 0)
    return true
  } catch (error) {
    return error.code === 'EPERM'
  }
}
