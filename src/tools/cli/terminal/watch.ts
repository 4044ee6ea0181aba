/**
 * Repeats a request until Ctrl-C, or a given number of times. If a poll fails, the watch prints the
 * error and continues, because failures are often what the user is watching for.
 */

import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import { positiveInteger, positiveSeconds } from '../options/option-values.ts'
import { CommandFailure, isDecorated } from '../output/outcome.ts'
import { notice } from '../output/remark.ts'

export interface WatchFlags {
  readonly interval: number
  readonly count?: number
}

export function watchOptions(command: Command, intervalSeconds: number): Command {
  return command
    .option('-i, --interval <seconds>', 'time between polls', positiveSeconds, intervalSeconds)
    .option('--count <n>', 'end after <n> polls', positiveInteger)
}

export interface Watch {
  /**
   * A heading, printed with the current time. It precedes every poll on a terminal, and only the
   * first poll otherwise.
   */
  readonly title?: string
  /** An emoji that is printed before the title on a terminal. */
  readonly sign?: string
  /** Whether to clear the screen before each poll. It applies only on a terminal. */
  readonly clears: boolean
  look(signal: AbortSignal): Promise<void>
}

/**
 * Polls repeatedly, and resolves after `count` polls or on Ctrl-C. Headings go to standard error,
 * so that standard output stays machine-readable.
 */
export async function watch(
  { count = Number.POSITIVE_INFINITY, interval }: WatchFlags,
  { clears, look, sign, title }: Watch,
): Promise<void> {
  const stopping = new AbortController()
  const stop = () => stopping.abort()
  const isSeen = process.stdout.isTTY === true
  const heading =
    sign !== undefined && isDecorated(process.stdout) && isDecorated(process.stderr)
      ? `${sign} ${title}`
      : title
  process.on('SIGINT', stop)
  process.on('SIGTERM', stop)
  try {
    for (let looks = 0; looks < count && !stopping.signal.aborted; looks++) {
      if (looks > 0 && !(await pause(interval * 1000, stopping.signal))) break
      if (clears && isSeen) process.stdout.write('\x1b[2J\x1b[H')
      if (heading !== undefined && (isSeen || looks === 0))
        notice(`${heading} - ${Math.floor(Date.now() / 1000)}`)
      await attempt(look, stopping.signal)
    }
  } finally {
    process.off('SIGINT', stop)
    process.off('SIGTERM', stop)
  }
  if (stopping.signal.aborted) notice('Watch ended.')
}

async function attempt(look: Watch['look'], signal: AbortSignal): Promise<void> {
  try {
    await look(signal)
  } catch (error) {
    if (signal.aborted) return
    if (!(error instanceof CommandFailure)) throw error
    notice(...error.lines)
  }
}

/** Sleeps for `ms`. Resolves with true afterwards, or with false if `signal` aborts first. */
export function pause(ms: number, signal: AbortSignal): Promise<boolean> {
  return sleep(ms, true, { signal }).catch(() => false)
}
