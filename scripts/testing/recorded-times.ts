/** The committed times of the test files, from which the tiers, shards and order are derived. */
import { readFileSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { root } from '../bootstrap.mjs'

export interface Times {
  readonly processorMs: number
  readonly clockMs: number
}

export type RecordedTimes = ReadonlyMap<string, Times>

/** Each line has a name, its processor time and its time by the clock, in seconds. */
const FILE = path.join(root, 'scripts', 'testing', 'recorded-times.tsv')

export function readTimes(): RecordedTimes {
  const rows = readFileSync(FILE, 'utf8').matchAll(/^(.+)\t([\d.]+)\t([\d.]+)$/gm)
  return new Map(
    rows.map(([, name = '', processor, clock]) => [
      name,
      { processorMs: Number(processor) * 1000, clockMs: Number(clock) * 1000 },
    ]),
  )
}

export function writeTimes(times: RecordedTimes): void {
  const seconds = (ms: number): string => (ms / 1000).toFixed(2)
  const lines = [...times].map(
    ([name, { clockMs, processorMs }]) => `${name}\t${seconds(processorMs)}\t${seconds(clockMs)}\n`,
  )
  writeFileSync(FILE, lines.sort().join(''))
}
