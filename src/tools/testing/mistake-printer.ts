/**
 * Shows the programming errors of the code under test. Simulated nodes print no log, and a step or
 * a handler that throws is simply retried, so a mistake in a fake would otherwise go unseen.
 */
import { AsyncLocalStorage } from 'node:async_hooks'

/** JavaScript itself throws these. An error that a test provokes is usually of another class. */
const MISTAKE = /\b(?:Reference|Type)Error: [^\n]*/
const FAILED_STEP =
  /^step ('.{1,255}?') of run \S+ of workflow .{1,255}? failed in attempt \d+ [a-z ]+: (.*)/
const PRINTED_MAX = 10

/** Returns a receiver of log records in JSON, which prints each distinct mistake once. */
export function createMistakePrinter({
  showStepErrors,
}: {
  readonly showStepErrors?: boolean | undefined
} = {}): (node: string, record: string) => void {
  const printed = new Set<string>()
  // The console may open a pipe or set a timer, which would count as real I/O of the node.
  const outsideNode = AsyncLocalStorage.snapshot()
  return (node, record) => {
    if (!showStepErrors && (printed.size === PRINTED_MAX || !MISTAKE.test(record))) return
    const { error, message } = JSON.parse(record) as { message: string; error?: string }
    const text = error === undefined ? message : `${message}: ${error}`
    const failure = showStepErrors ? FAILED_STEP.exec(text)?.slice(1).join() : undefined
    const mistake = failure ?? MISTAKE.exec(text)?.[0]
    if (mistake === undefined || printed.has(mistake)) return
    printed.add(mistake)
    outsideNode(() => console.warn(`node ${node} of the test fabric has logged: ${text}`))
  }
}
