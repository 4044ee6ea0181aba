/**
 * What the output of a test runner reports: failures with their errors, and the summary. Reads
 * Vitest and pytest.
 */
import { stripVTControlCharacters } from 'node:util'
import { copiedText } from '../../base/index.ts'
import { eachLine } from '../logs/each-line.ts'
import { createSignatureCounter, type Signature, type SignatureCount } from './signatures.ts'

export interface RunnerFailure {
  readonly nodeid: string
  /** The first line of its error; may be empty. */
  readonly detail: string
}

export interface RunnerLog {
  readonly total_lines: number
  /** Tests that failed. */
  readonly failures: readonly RunnerFailure[]
  /** Files that could not be loaded, and errors outside of tests. */
  readonly errors: readonly RunnerFailure[]
  /** The lines that name a failure, as they are. */
  readonly failed_lines: readonly string[]
  /** The line that says most about the first failure. */
  readonly short_failure_line: string | null
  readonly summary_line: string | null
  readonly pattern_hits: readonly SignatureCount[]
  /**
   * Ports, timers and processes that tests left open, as Vitest's `--detectAsyncLeaks` reports
   * them.
   */
  readonly leaks: readonly { readonly resource: string; readonly file: string }[]
}

const FAILURE_MARK = /^(?:FAILED | ?FAIL {2})/
const TELLING =
  /AssertionError:|AttributeError:|TypeError:|Auto-discovery did not converge|No leader elected/
const SUMMARY =
  /^=* ?(?:\d+ (?:passed|failed|errors?|skipped|xfailed|xpassed|deselected|warnings?)(?:, )?)+ in [\d.]+s|^\s*Tests {2}\d+ /
const OUTSIDE_OF_TESTS = /^⎯+ (Unhandled (?:Rejection|Error)|Uncaught Exception) ⎯+$/
const LEAK = /^(\w+) leaking in (.+)$/

/** @throws CannotJudgeError for a log that is not there */
export async function readRunnerLog(
  file: string,
  options: { readonly signatures?: readonly Signature[] } = {},
): Promise<RunnerLog> {
  const signatures = createSignatureCounter(options.signatures)
  const failures = new FailureReader()
  const leaks: RunnerLog['leaks'][number][] = []
  let telling: string | undefined
  let summary: string | null = null

  const total = await eachLine(file, (raw) => {
    // What is kept of a line must not keep all that was read with it.
    const line = copiedText(raw.includes('\u001b') ? stripVTControlCharacters(raw) : raw)
    signatures.add(line)
    if (SUMMARY.test(line)) summary = line.trim()
    if (telling === undefined && TELLING.test(line)) telling = line.trim()
    failures.take(line)
    const [, resource, leakingFile] = LEAK.exec(line) ?? []
    if (resource !== undefined && leakingFile !== undefined)
      leaks.push({ resource, file: leakingFile })
  })
  failures.end()
  return {
    total_lines: total,
    failures: failures.ofTests,
    errors: failures.outsideOfTests,
    failed_lines: failures.lines,
    short_failure_line: telling ?? failures.lines[0] ?? null,
    summary_line: summary,
    pattern_hits: signatures.counts(options.signatures !== undefined),
    leaks,
  }
}

/** Collects what failed, line by line. */
class FailureReader {
  readonly ofTests: RunnerFailure[] = []
  readonly outsideOfTests: RunnerFailure[] = []
  /** The lines that name a failure, as they are. */
  readonly lines: string[] = []
  /** Tests that wait for the error that follows: Vitest names all that fail alike before it. */
  #waiting: { readonly nodeid: string; readonly list: RunnerFailure[] }[] = []

  take(line: string): void {
    const isFailure = FAILURE_MARK.test(line)
    if (isFailure) this.lines.push(line.trim())
    if (/^(?:FAILED|ERROR) \S/.test(line)) {
      const [, kind, nodeid = '', detail = ''] =
        /^(FAILED|ERROR) (.*?)(?: - (.*))?$/.exec(line) ?? []
      const list = kind === 'FAILED' ? this.ofTests : this.outsideOfTests
      list.push({ nodeid, detail })
    } else if (isFailure) {
      const { isTest, nodeid } = failedInVitest(line)
      this.#waiting.push({ nodeid, list: isTest ? this.ofTests : this.outsideOfTests })
    } else if (OUTSIDE_OF_TESTS.test(line)) {
      const nodeid = OUTSIDE_OF_TESTS.exec(line)?.[1] ?? ''
      this.#waiting.push({ nodeid, list: this.outsideOfTests })
    } else if (line.trim() !== '') this.#explain(line.trim())
  }

  /** The log ends: what still waits has no error. */
  end(): void {
    this.#explain('')
  }

  #explain(detail: string): void {
    for (const { list, nodeid } of this.#waiting) list.push({ nodeid, detail })
    this.#waiting = []
  }
}

/**
 * Reads ` FAIL |project| file > suite > test`; without a test, it is a file that could not be
 * loaded.
 */
function failedInVitest(line: string): { readonly nodeid: string; readonly isTest: boolean } {
  const [file = '', ...titles] = line
    .trim()
    .slice('FAIL  '.length)
    .replace(/^\|[^|]*\| /, '')
    .split(' > ')
  return {
    nodeid: [file.replace(/ \[ .* \]$/, ''), ...titles].join('::'),
    isTest: titles.length > 0,
  }
}
