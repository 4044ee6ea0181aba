/** Ends the process that imports this file when the one that started it has exited. */
import { readFileSync } from 'node:fs'

/** How often to check whether the parent process has exited. */
const PARENT_POLL_MS = 250
/** How long this process has for a graceful shutdown after its parent has exited. */
const ORPHAN_GRACE_MS = 10_000

/**
 * npm starts a script through a shell. A SIGTERM to npm ends that shell and never reaches this
 * process, which only sees its parent change. A SIGKILL to npm leaves the shell running and waiting
 * for this process, so under npm the grandparent is watched as well. Only Linux offers a cheap way
 * to look up the grandparent; on other systems the shell usually replaces itself with this process.
 */
function endWithParent() {
  const parent = process.ppid
  const grandparent = process.env.npm_lifecycle_event ? parentOf(parent) : undefined
  const timer = setInterval(() => {
    if (process.ppid === parent && (grandparent === undefined || parentOf(parent) === grandparent))
      return
    clearInterval(timer)
    process.kill(process.pid, 'SIGTERM')
    setTimeout(() => process.kill(process.pid, 'SIGKILL'), ORPHAN_GRACE_MS).unref()
  }, PARENT_POLL_MS)
  timer.unref()
}

/** @param {number} pid */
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

endWithParent()
