/**
 * Extracts the failures, their errors and the summary from the output of a test runner. Supports
 * Vitest and pytest.
 */
import { stripVTControlCharacters } from 'node:util'
import { copiedText } from '../../../core/base/index.ts'
import { eachLine } from '../logs/each-line.ts'
import { createSignatureCounter, type Signature, type SignatureCount } from './signatures.ts'

export interface RunnerFailure {
  readonly nodeid: string
  /** The first line of the failure's error message. It may be empty. */
  readonly detail: string
}

export interface RunnerLog {
  readonly total_lines: number
  /** The tests that failed. */
  readonly failures: readonly RunnerFailure[]
  /** The files that could not be loaded, and errors raised outside of tests. */
  readonly errors: readonly RunnerFailure[]
  /** The lines that report a failure, verbatim. */
  readonly failed_lines: readonly string[]
  /** The most informative line about the first failure. */
  readonly short_failure_line: string | null
  readonly summary_line: string | null
  readonly pattern_hits: readonly SignatureCount[]
  /**
   * The ports, timers and processes that tests leaked, as reported by Vitest's
   * `--detectAsyncLeaks`.
   */
  readonly leaks: readonly { readonly resource: string; readonly file: string }[]
}

const FAILURE_MARK = /^(?:FAILED | ?FAIL {2})/
const INFORMATIVE_LINE =
  /AssertionError:|AttributeError:|TypeError:|Auto-discovery did not converge|No leader elected/
const SUMMARY =
  /^=* ?(?:\d+ (?:passed|failed|errors?|skipped|xfailed|xpassed|deselected|warnings?)(?:, )?)+ in [\d.]+s|^\s*Tests {2}\d+ /
const OUTSIDE_OF_TESTS = /^⎯+ (Unhandled (?:Rejection|Error)|Uncaught Exception) ⎯+$/
const LEAK = /^(\w+) leaking in (.+)$/

/**
 * Reads and parses the log of a test runner.
 *
 * @throws {CannotJudgeError} If the log does not exist or cannot be read.
 */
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
    // Copy the line, so that a retained substring does not keep the whole chunk that was read in
    // memory.
    const line = copiedText(raw.includes('\u001b') ? stripVTControlCharacters(raw) : raw)
    signatures.add(line)
    if (SUMMARY.test(line)) summary = line.trim()
    if (telling === undefined && INFORMATIVE_LINE.test(line)) telling = line.trim()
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

/** Collects the failures in a log, one line at a time. */
class FailureReader {
  readonly ofTests: RunnerFailure[] = []
  readonly outsideOfTests: RunnerFailure[] = []
  /** The lines that report a failure, verbatim. */
  readonly lines: string[] = []
  /**
   * Failed tests whose error message has not been read yet. Vitest lists all tests that failed with
   * the same error before it prints that error.
   */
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

  /**
   * Called at the end of the log. Failures that are still waiting for their error message get an
   * empty one.
   */
  end(): void {
    this.#explain('')
  }

  #explain(detail: string): void {
    for (const { list, nodeid } of this.#waiting) list.push({ nodeid, detail })
    this.#waiting = []
  }
}

/**
 * Parses ` FAIL |project| file > suite > test`. A line without a test name refers to a file that
 * could not be loaded.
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
