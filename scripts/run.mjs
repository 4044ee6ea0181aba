/**
 * `node scripts/run.mjs [--runtime-only] FILE [ARGUMENT …]`: installs what is missing, then runs
 * FILE on the pinned Node.js.
 *
 * All npm scripts go through here instead of through prestart/pretest hooks, which npm skips under
 * `ignore-scripts=true`. This process stays only to stand for the real one: it passes signals down,
 * passes the exit status up, and goes when its own parent goes. It may run on any Node.js from 18
 * on.
 */
import { spawn } from 'node:child_process'
import { readFileSync } from 'node:fs'
import path from 'node:path'
import { pathToFileURL } from 'node:url'
import { ensureInstalled, pinnedNode, root } from './bootstrap.mjs'

/** How often to check whether the parent process has exited. */
const PARENT_POLL_MS = 250
/**
 * How long the child has to shut down gracefully after the parent of this process has exited. After
 * that, the child is killed.
 */
const ORPHAN_GRACE_MS = 10_000

const preloaded = ['follow-parent.mjs', 'load-sources.mjs'].flatMap((name) => [
  '--import',
  pathToFileURL(path.join(root, 'scripts', name)).href,
])

/**
 * Runs a file on the pinned Node.js and ends this process as that one ended: same exit code, or
 * same signal.
 *
 * @param {string[]} args the file and its arguments
 * @param {object} [options]
 * @param {NodeJS.ProcessEnv} [options.env] Extra environment variables.
 * @param {boolean} [options.outlivesParent] Keeps running after the parent process has ended. An
 *   operator's shell intends that; npm does not.
 * @param {boolean} [options.runtimeOnly] Installs only what a node and the command line need.
 */
export async function run(args, { env = {}, outlivesParent = false, runtimeOnly = false } = {}) {
  let child
  let stopping

  const pass = (signal) => {
    stopping = signal
    if (child) child.kill(signal)
  }
  const onSignal = (signal) => {
    // Ctrl-C in a terminal reaches the whole process group. Forwarding it would deliver it twice,
    // and a second signal means "stop immediately".
    if ((signal === 'SIGINT' || signal === 'SIGQUIT') && process.stdin.isTTY && child) return
    pass(signal)
  }
  const signals = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT']
  for (const signal of signals) process.on(signal, onSignal)

  const stopWatching = outlivesParent
    ? () => {}
    : whenOrphaned(() => {
        pass('SIGTERM')
        setTimeout(() => child?.kill('SIGKILL'), ORPHAN_GRACE_MS).unref()
      })

  try {
    await ensureInstalled({
      runtimeOnly,
      onChild: (npm) => {
        child = npm
      },
    })
  } catch (error) {
    if (!stopping) {
      console.error(`mpreg: ${error.message}`)
      process.exit(1)
    }
  }

  const ended = stopping ? { signal: stopping } : await start()
  stopWatching()
  for (const signal of signals) process.off(signal, onSignal)
  if (ended.signal) process.kill(process.pid, ended.signal)
  else process.exitCode = ended.code

  function start() {
    const searchPath = `${path.dirname(pinnedNode)}${path.delimiter}${process.env.PATH ?? ''}`
    child = spawn(pinnedNode, [...preloaded, ...args], {
      stdio: 'inherit',
      env: { ...process.env, PATH: searchPath, ...env },
    })
    return new Promise((resolve) => {
      child.on('exit', (code, signal) => resolve({ code, signal }))
      child.on('error', (error) => {
        console.error(
          `mpreg: cannot start ${pinnedNode}: ${error.message}. Remove node_modules and try again.`,
        )
        resolve({ code: 1 })
      })
    })
  }
}

/**
 * Calls `then` once, when the process that started this one has exited.
 *
 * npm starts a script through a shell. A SIGTERM to npm ends that shell and never reaches this
 * process, which only sees its parent change. A SIGKILL to npm leaves the shell running and waiting
 * for this process, so under npm the grandparent is watched as well. Only Linux offers a cheap way
 * to look up the grandparent; on other systems the shell usually replaces itself with this process.
 */
function whenOrphaned(then) {
  const parent = process.ppid
  const grandparent = process.env.npm_lifecycle_event ? parentOf(parent) : undefined
  const timer = setInterval(() => {
    if (process.ppid === parent && (grandparent === undefined || parentOf(parent) === grandparent))
      return
    clearInterval(timer)
    then()
  }, PARENT_POLL_MS)
  timer.unref()
  return () => clearInterval(timer)
}

function parentOf(pid) {
  try {
    // The command name is in parentheses and may contain any character, so count the fields that
    // follow it: first the state, then the parent's id.
    return Number(
      readFileSync(`/proc/${pid}/stat`, 'utf8')
        .replace(/^.*\) /s, '')
        .split(' ')[1],
    )
  } catch {
    return undefined
  }
}

if (process.argv[1] && import.meta.url === pathToFileURL(process.argv[1]).href) {
  const runtimeOnly = process.argv[2] === '--runtime-only'
  await run(process.argv.slice(runtimeOnly ? 3 : 2), { runtimeOnly })
}
