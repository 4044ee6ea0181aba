/**
 * Runs many seeds of the explorer in parallel processes, through the command line as a user would.
 */
import { availableParallelism } from 'node:os'
import type { Finished } from '../../support/command-thread.ts'
import { startMpreg } from '../../support/run-mpreg.ts'

export interface SweepOptions {
  readonly nodes: number
  readonly clusters?: number
  /** The length of each fault storm. */
  readonly storm?: number
}

export interface Sweep {
  /** The processes that reported a violation or failed in another way. */
  readonly failures: readonly Finished[]
  /** The statistics of each seed that passed. */
  readonly seeds: readonly SweptSeed[]
}

export interface SweptSeed {
  readonly seed: number
  readonly values: number
  readonly delivered: number
}

const SEED_LINE = /^seed (\d+): ok, .* (\d+) values, \d+ errors, \d+ published, (\d+) delivered$/

/** Runs seeds `first` to `first + count - 1`. */
export async function sweep(first: number, count: number, options: SweepOptions): Promise<Sweep> {
  const processes = Math.min(count, availableParallelism())
  const share = Math.ceil(count / processes)
  const ended = await Promise.all(
    Array.from({ length: processes }, (_, i) => {
      const runs = Math.min(share, count - i * share)
      const words = Object.entries({ seed: first + i * share, runs, ...options }).flatMap(
        ([name, value]) => [`--${name}`, String(value)],
      )
      return startMpreg(['sim', 'explore', ...words, '--no-minimise']).finished
    }),
  )
  const seeds = ended.flatMap(({ stdout }) =>
    stdout.split('\n').flatMap((line) => {
      const [, seed, values, delivered] = SEED_LINE.exec(line) ?? []
      return seed === undefined
        ? []
        : [{ seed: Number(seed), values: Number(values), delivered: Number(delivered) }]
    }),
  )
  return { failures: ended.filter(({ code, stderr }) => code !== 0 || stderr !== ''), seeds }
}
