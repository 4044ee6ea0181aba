/**
 * This file is preloaded (`--import`) into the processes that run.mjs starts. It ends the process
 * if run.mjs dies without forwarding a signal, for example after a SIGKILL.
 */
import { isMainThread } from 'node:worker_threads'

/** How often to check whether the parent process has exited. */
const PARENT_POLL_MS = 500
/** How long the process has to shut down gracefully before it is killed. */
const ORPHAN_GRACE_MS = 10_000

// Worker threads inherit the preload but do not need it, because they end with their process.
if (isMainThread) {
  const parent = process.ppid
  const timer = setInterval(() => {
    if (process.ppid === parent) return
    clearInterval(timer)
    process.kill(process.pid, 'SIGTERM')
    setTimeout(() => process.kill(process.pid, 'SIGKILL'), ORPHAN_GRACE_MS).unref()
  }, PARENT_POLL_MS)
  timer.unref()
}
