/**
 * Installs the dependencies when they do not match the lockfile, so that a fresh clone needs no
 * separate setup step.
 *
 * This file runs before anything is installed, and an older Node.js must get as far as the check of
 * its version.
 */
import { spawn, spawnSync } from 'node:child_process'
import { existsSync, linkSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import nodeModule from 'node:module'
import path from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath, pathToFileURL } from 'node:url'

export const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '..')

/**
 * The path of the single-file bundle of TypeBox, the schema library. It is kept in the library's
 * own folder, so that a stale bundle is not picked up after a version change.
 */
export const typeboxFile = path.join(root, 'node_modules', 'typebox', 'one-file.mjs')

/** The folder in which Node.js caches the compiled sources. */
export const compileCache = path.join(root, 'node_modules', '.cache', 'compile')

/**
 * The install lock is kept outside node_modules, because `npm ci` starts by deleting that folder.
 */
const lockFile = path.join(root, '.install.lock')

/** How long to wait for another process to release a lock before giving up. */
const LOCK_TIMEOUT_MS = 10 * 60_000
const PROGRESS_INTERVAL_MS = 3000
const STOP_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP']

/**
 * Installs what is missing, and then runs a file of the checkout as the program of this process.
 *
 * @param {string} file
 * @param {string[]} args
 * @param {object} [options]
 * @param {boolean} [options.runtimeOnly] Leaves out the tools for tests, checks and benchmarks.
 */
export async function runSource(file, args, { runtimeOnly = false } = {}) {
  try {
    checkNodeVersion()
    await ensureInstalled(runtimeOnly)
  } catch (error) {
    console.error(`mpreg: ${error.message}`)
    process.exit(1)
  }
  nodeModule.enableCompileCache(compileCache)
  await import('./load-sources.mjs')
  process.argv = [process.execPath, path.resolve(file), ...args]
  await import(pathToFileURL(file).href)
}

/** The package's own check is TypeScript, which an older Node.js may be unable to load. */
function checkNodeVersion() {
  const required = Number(readManifest().engines.node.replace('>=', ''))
  if (Number.parseInt(process.versions.node, 10) < required)
    throw new Error(
      `needs Node.js ${required} or later, but this is ${process.version}: install it from nodejs.org`,
    )
}

/**
 * Brings node_modules into the state that the lockfile describes, which takes a few milliseconds if
 * it is in that state already. If several processes call this, one installs and the others wait.
 *
 * @param {boolean} runtimeOnly
 * @throws {Error} with a sentence for the user when the installation fails
 */
async function ensureInstalled(runtimeOnly) {
  if (!isCurrent(runtimeOnly)) {
    await withLock(lockFile, async () => {
      if (!isCurrent(runtimeOnly)) await install(runtimeOnly)
    })
  }
  // An update of the checkout may have added or moved entry points.
  if (entryPoints().some((name) => !existsSync(path.join(root, 'dist', `${name}.js`))))
    importSources()
  // A failure is ignored: without the bundle, the library is loaded module by module.
  if (!existsSync(typeboxFile))
    spawnSync(process.execPath, [path.join(root, 'scripts', 'bundle-typebox.ts')], {
      stdio: 'ignore',
    })
}

/**
 * Lets code in a checkout import 'mpreg' without a build. Each compiled entry point of the package
 * is replaced by a stub module that re-exports the source file.
 */
export function importSources() {
  const dist = path.join(root, 'dist')
  rmSync(dist, { recursive: true, force: true })
  for (const name of entryPoints()) {
    const file = path.join(dist, name)
    const source = path
      .relative(path.dirname(file), path.join(root, 'src', `${name}.ts`))
      .split(path.sep)
      .join('/')
    mkdirSync(path.dirname(file), { recursive: true })
    for (const extension of ['.js', '.d.ts', '.d.cts'])
      writeFileSync(file + extension, `export * from '${source}'\n`)
    writeFileSync(`${file}.cjs`, `module.exports = require('${source}')\n`)
  }
}

function readManifest() {
  return JSON.parse(readFileSync(path.join(root, 'package.json'), 'utf8'))
}

/** Returns the package's entry points, as paths in dist/ without their extension. */
function entryPoints() {
  const { exports } = readManifest()
  return [...JSON.stringify(exports).matchAll(/"\.\/dist\/([^"]+)\.js"/g)].map(([, name]) => name)
}

/**
 * Returns whether the installed packages match the lockfile. As its last step, npm records what it
 * installed in node_modules/.package-lock.json. Every required package must be listed there with
 * the locked version. Optional packages may be missing, because they are binaries for other
 * platforms.
 */
function isCurrent(runtimeOnly) {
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
    console.error(`mpreg: ${arrived.length} of ${required.length} packages`)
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

async function install(runtimeOnly) {
  // Write to stderr, because the stdout of `mpreg … --json` must contain nothing but the JSON.
  const what = runtimeOnly ? 'the packages that a node needs' : 'the development tools'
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
  // An interrupted command must not leave npm running behind its lock.
  const interrupt = (signal) => {
    child.once('exit', () => process.kill(process.pid, signal))
    child.kill(signal)
  }
  for (const signal of STOP_SIGNALS) process.once(signal, interrupt)
  const stopProgress = showProgress(runtimeOnly)
  const code = await new Promise((resolve) => {
    child.on('error', () => resolve(-1))
    child.on('exit', resolve)
  })
  stopProgress()
  for (const signal of STOP_SIGNALS) process.off(signal, interrupt)
  if (code !== 0)
    throw new Error(
      'the installation failed (see above): no network, or package.json and package-lock.json disagree',
    )
}

/**
 * Returns the command for the npm that started this process, if any, and otherwise for the npm on
 * the PATH. Other package managers are not used, because they would ignore the lockfile.
 */
function npmCommand() {
  const execPath = process.env.npm_execpath
  if (execPath && path.basename(execPath).startsWith('npm')) return [process.execPath, execPath]
  return [process.platform === 'win32' ? 'npm.cmd' : 'npm']
}

/**
 * Returns the environment for `npm ci`. The user's npm settings reach this process as environment
 * variables, and those that could skip required packages are removed.
 */
function installEnv() {
  const unwanted =
    /^npm_config_(omit|production|only|ignore_scripts|engine_strict|dry_run|global|prefix|local_prefix)$/i
  const kept = Object.entries(process.env).filter(([name]) => !unwanted.test(name))
  return { ...Object.fromEntries(kept), NODE_ENV: 'development' }
}

/**
 * Runs `work` while holding the lock file `file`, which excludes other processes that use the same
 * file. The file contains its owner's process id, so a lock left by a killed process does not block
 * the next one.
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

/**
 * Acquires the lock by creating a hard link, so that the lock file appears atomically with its
 * content.
 */
async function takeLock(file) {
  const claim = `${file}.${process.pid}`
  writeFileSync(claim, String(process.pid))
  try {
    const giveUp = Date.now() + LOCK_TIMEOUT_MS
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
