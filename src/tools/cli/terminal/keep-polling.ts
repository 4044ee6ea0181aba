/** The loop of the commands that follow a stream by polling it from a cursor. */
import { pause } from './watch.ts'

interface Polls {
  begin(signal: AbortSignal): Promise<void>
  poll(signal: AbortSignal): Promise<void>
}

const POLL_MS = 500

/** Resolves after that many seconds, or on Ctrl-C. */
export async function keepPolling(seconds: number | undefined, polls: Polls): Promise<void> {
  const stopping = new AbortController()
  const { signal } = stopping
  const stop = (): void => stopping.abort()
  // A second signal finds no listener here, and aborts the command.
  process.once('SIGINT', stop).once('SIGTERM', stop)
  try {
    await polls.begin(signal)
    const endMs = performance.now() + (seconds ?? Number.POSITIVE_INFINITY) * 1000
    while (performance.now() < endMs && (await pause(POLL_MS, signal))) {
      // A slow reader loses lines at the nodes, where they are counted, and fills no buffer here.
      await drained(signal)
      await polls.poll(signal)
    }
  } catch (error) {
    if (!signal.aborted) throw error
  } finally {
    process.off('SIGINT', stop).off('SIGTERM', stop)
  }
}

/** It adds no listener for errors, so that a closed pipe ends this command like any other. */
async function drained(signal: AbortSignal): Promise<void> {
  while (process.stdout.writableNeedDrain && !signal.aborted) await pause(POLL_MS, signal)
}
