/**
 * The record that `TEST_TIMES=FILE` asks for. Each line has the processor time, the time by the
 * clock, a kind and a name, separated by tabs. Runs append to the file, and `sort -rn` orders it.
 */
import { appendFileSync } from 'node:fs'

export interface Timed {
  /** A run includes its files, and a file includes its tests. */
  readonly kind: 'check' | 'run' | 'file' | 'test'
  readonly name: string
  readonly processorMs: number
  readonly clockMs: number
}

export function recordTime({ kind, name, processorMs, clockMs }: Timed): void {
  const file = process.env.TEST_TIMES
  if (!file) return
  const seconds = [processorMs, clockMs].map((ms) => (ms / 1000).toFixed(2))
  appendFileSync(file, `${[...seconds, kind, name.replaceAll('\n', ' ')].join('\t')}\n`)
}
