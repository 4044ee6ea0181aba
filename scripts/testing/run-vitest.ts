/** Runs Vitest once, watches it for hangs, and passes on the result of each file as it arrives. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { type RunOptions, runNode } from './child-scripts.ts'
import { HangWatch } from './hang-watch.ts'
import { type Result, sum } from './journal.ts'

export interface VitestOptions extends Pick<RunOptions, 'mode' | 'variables'> {
  /** Vitest's command and its options. */
  readonly args: readonly string[]
  /** The files to run. Without this list, Vitest chooses them by its arguments. */
  readonly files?: readonly string[] | undefined
  /** True if the arguments may leave out some of these files, as `--bail` does. */
  readonly mayOmitFiles?: boolean
  /** Is called again for a file, with the new totals, if an unhandled error follows its end. */
  readonly onResult: (result: Result) => void
}

/** How long a worker may be blocked, unless its test has a longer timeout. */
const HANG_SECONDS = 600
const READ_INTERVAL_MS = 1000
const REPORTERS = ['--reporter=default', '--reporter=./scripts/testing/results-reporter.ts']
const FAILURE = { passed: 0, failed: 1, skipped: 0, processorMs: 0, clockMs: 0 }

const interrupters = new Set<() => void>()

/** Returns what Vitest has printed, if its output is collected. */
export async function runVitest(options: VitestOptions): Promise<string> {
  const { args, files, mode, onResult, variables } = options
  const folder = mkdtempSync(path.join(tmpdir(), 'mpreg-test-'))
  const report = path.join(folder, 'results')
  const states = path.join(folder, 'workers')
  const list = path.join(folder, 'files')
  mkdirSync(states)
  writeFileSync(report, '')
  if (files !== undefined) writeFileSync(list, files.join('\n'))

  const results = new Map<string, Result>()
  function add(result: Result): void {
    const earlier = results.get(result.name)
    const merged = earlier === undefined ? result : { ...earlier, ...sum([earlier, result]) }
    results.set(result.name, merged)
    onResult(merged)
  }
  let linesRead = 0
  function read(): void {
    const lines = readFileSync(report, 'utf8').split('\n').slice(linesRead, -1)
    linesRead += lines.length
    for (const line of lines) add(JSON.parse(line))
  }
  function interrupt(): void {
    read()
    for (const activity of watch.activities()) console.log(`Interrupted: ${activity}`)
  }

  const watch = new HangWatch(states, Number(process.env.TEST_HANG_SECONDS ?? HANG_SECONDS))
  const reading = setInterval(read, READ_INTERVAL_MS)
  interrupters.add(interrupt)
  try {
    const { ok, output } = await runNode(
      ['node_modules/vitest/vitest.mjs', ...args, ...REPORTERS],
      {
        mode,
        variables: {
          ...variables,
          MPREG_TEST_FILES: files && list,
          MPREG_TEST_RESULTS: report,
          MPREG_TEST_WATCH: states,
          // A node without a data directory would find what it wrote in an earlier run.
          XDG_STATE_HOME: path.join(folder, 'state'),
        },
        // A killed worker could not stop the servers that its tests had started.
        endsGroup: () => watch.hangs > 0,
      },
    )
    read()
    const expected = options.mayOmitFiles ? undefined : files
    // A file has no result if its worker died, or if Vitest did not start it.
    for (const name of expected ?? []) if (!results.has(name)) add({ name, ...FAILURE })
    // If no file explains a failed run, none of its files may count as passed.
    if ((!ok || watch.hangs > 0) && sum([...results.values()]).failed === 0)
      for (const name of expected ?? ['Vitest']) add({ name, ...FAILURE })
    return output
  } finally {
    interrupters.delete(interrupt)
    clearInterval(reading)
    watch.stop()
    rmSync(folder, { recursive: true, force: true })
  }
}

/** Passes on the latest results, and names the running tests, before this process ends. */
export function reportInterruption(): void {
  for (const interrupt of interrupters) interrupt()
}
