/** Runs seeds in parallel, in separate processes. */
import { fork } from 'node:child_process'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { SeedOptions } from './run-seed.ts'
import type { SeedScore } from './score.ts'

export type Answer =
  { readonly score: SeedScore } | { readonly seed: number; readonly error: string }

const ROOT = join(import.meta.dirname, '../../..')
/**
 * Loads the sources in the same way as `bin/mpreg`. Otherwise loading them would take as long as
 * running a seed.
 */
const AS_MPREG = {
  execArgv: [`--import=${pathToFileURL(join(ROOT, 'scripts/load-sources.mjs')).href}`],
  env: { ...process.env, NODE_COMPILE_CACHE: join(ROOT, 'node_modules/.cache/compile') },
}

/** Reads a list of seeds such as `1-40,77`. */
export function seedsIn(text: string): number[] {
  return text.split(',').flatMap((part) => {
    const [first = Number.NaN, last = first] = part.split('-').map(Number)
    return Array.from({ length: last - first + 1 }, (_, i) => first + i)
  })
}

/** @param onAnswer Called with each result as it arrives. */
export async function runSeeds(
  all: readonly SeedOptions[],
  onAnswer: (answer: Answer) => void,
): Promise<void> {
  const waiting = [...all]

  /** Runs one worker process, which receives the next seed whenever it returns a result. */
  function work(): Promise<void> {
    const child = fork(join(import.meta.dirname, 'seed-worker.ts'), AS_MPREG)
    const next = (): void => {
      const options = waiting.shift()
      if (options === undefined) child.disconnect()
      else child.send(options)
    }
    child.on('message', (answer: Answer) => {
      onAnswer(answer)
      next()
    })
    next()
    return new Promise((resolve, reject) => {
      child.once('exit', (code) =>
        code === 0 ? resolve() : reject(new Error(`a process of the measure ended with ${code}`)),
      )
    })
  }

  await Promise.all(Array.from({ length: Math.min(all.length, availableParallelism()) }, work))
}
