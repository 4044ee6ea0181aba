/**
 * Stops a node together with the Next.js server of its process.
 *
 * On a signal, Next.js finishes its requests and their `after` callbacks, and then calls
 * `process.exit`. Those requests need the node, and Next.js has no hook between them and the exit.
 * So from the signal on, `process.exit` first waits for the node to stop.
 */
import { applyPatch, consoleLogWith } from '../../core/base/index.ts'

export interface StoppedWithNext {
  /** Takes no more jobs, and ends the responses that would otherwise stay open. */
  beginStop(): void
  /** Finishes the running jobs, and says goodbye. It never rejects. */
  stop(): Promise<void>
}

const SIGNALS = ['SIGINT', 'SIGTERM'] as const
/** After this time, the node stops even if a request of the application is still open. */
const REQUESTS_MS_MAX = 30_000

export function stopWithNext(node: StoppedWithNext): void {
  let hasBegun = false
  function onSignal(signal: NodeJS.Signals): void {
    // Like Next.js, this ignores a repeated signal, which wrappers such as npm cause.
    if (hasBegun) return
    hasBegun = true
    const { exit } = process
    const undo = applyPatch('next-exit', consoleLogWith(), (patch) => {
      const value = (code?: number) => void stop().then(() => exit.call(process, code))
      patch.replace(process, 'exit', { value })
    })
    const stop = () => node.stop().then(undo)
    setTimeout(() => void stop().then(() => passOn(signal)), REQUESTS_MS_MAX).unref()
    node.beginStop()
  }
  /** In a custom server, the other listener may end the process only if it is the only one. */
  function passOn(signal: NodeJS.Signals): void {
    for (const name of SIGNALS) process.off(name, onSignal)
    process.kill(process.pid, signal)
  }
  for (const signal of SIGNALS) process.prependListener(signal, onSignal)
}
