/**
 * Lets a busy connection continue after the other sockets have been read.
 *
 * While immediates are pending, Deno looks for readable sockets only in every 61st turn of its
 * event loop, however long the turns take. A timer makes it look, but leaves the thread idle for a
 * millisecond or two, so it is used only now and then.
 */
const UNPOLLED_MS_MAX = 20
const IS_DENO = process.versions.deno !== undefined

let polledMs = 0

export function inNextTurn<T>(run: (subject: T) => void, subject: T): void {
  if (!IS_DENO || performance.now() - polledMs < UNPOLLED_MS_MAX) setImmediate(run, subject)
  else
    setTimeout(() => {
      polledMs = performance.now()
      run(subject)
    })
}
