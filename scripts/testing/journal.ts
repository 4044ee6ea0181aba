/**
 * The results of the earlier runs in this checkout, from which a run resumes. Each result is
 * appended as soon as it is known, so an interrupted run loses only the files that were running.
 */
import { appendFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { root } from '../bootstrap.mjs'

export interface Totals {
  readonly passed: number
  readonly failed: number
  readonly skipped: number
}

export interface Result extends Totals {
  /** The path of a test file, or the title of a check. */
  readonly name: string
  readonly processorMs: number
  readonly clockMs: number
}

/** A test file or a check, in the form in which a run is about to start it. */
export interface Task {
  readonly name: string
  /** True if the file runs only some of its cases. Such a result says nothing about the others. */
  readonly isPartial: boolean
  /** A hash of everything that the result depends on. */
  readonly inputs: string
  /** The seed, if the file belongs to the sample of the long tests, or has failed. */
  readonly seed?: string | undefined
}

export type Entry = Task & Result

const FILE = path.join(root, 'node_modules', '.cache', 'test-results.jsonl')
/** Beyond this number of lines, the results that later ones have replaced are removed. */
const LINES_MAX = 10_000

export function sum(all: readonly Totals[]): Totals {
  const count = (kind: keyof Totals): number => all.reduce((total, one) => total + one[kind], 0)
  return { passed: count('passed'), failed: count('failed'), skipped: count('skipped') }
}

export class Journal {
  readonly #file: string
  readonly #entries = new Map<string, Entry>()

  constructor(file = FILE) {
    this.#file = file
    const lines = existsSync(file) ? readFileSync(file, 'utf8').split('\n') : []
    for (const line of lines) {
      try {
        const entry: Entry = JSON.parse(line)
        this.#keep(entry)
      } catch {
        // The line is empty, or a run was killed while it wrote the line.
      }
    }
    if (lines.length > LINES_MAX) writeFileSync(file, this.entries().map(lineOf).join(''))
  }

  /** Returns the latest result of each task. */
  entries(): Entry[] {
    return [...this.#entries.values()]
  }

  add(entry: Entry): void {
    this.#keep(entry)
    mkdirSync(path.dirname(this.#file), { recursive: true })
    appendFileSync(this.#file, lineOf(entry))
  }

  /** It does not matter whether the file has failed with some of its cases or with all. */
  hasFailed({ name }: Task): boolean {
    return [true, false].some((isPartial) => this.#entries.get(keyOf({ isPartial, name }))?.failed)
  }

  /**
   * Returns the latest result, if the task passed with the same inputs. A file that skipped a test
   * does not count, because the program that it lacked may have been installed since.
   */
  passOf(task: Task): Result | undefined {
    const entry = this.#entries.get(keyOf(task))
    const isSame = entry?.inputs === task.inputs && entry.seed === task.seed
    return isSame && entry.failed + entry.skipped === 0 ? entry : undefined
  }

  /** A result of all cases replaces the failure of some. */
  #keep(entry: Entry): void {
    const partial = keyOf({ isPartial: true, name: entry.name })
    if (this.#entries.get(partial)?.failed) this.#entries.delete(partial)
    this.#entries.set(keyOf(entry), entry)
  }
}

function keyOf({ isPartial, name }: Pick<Task, 'isPartial' | 'name'>): string {
  return `${name} ${isPartial}`
}

/** The line break comes first, so that an entry never continues a torn line. */
function lineOf(entry: Entry): string {
  return `\n${JSON.stringify(entry)}`
}
