/** The checks that are scripts and not test files, and the way to run them. */
import { availableParallelism } from 'node:os'
import { runNode } from './child-scripts.ts'
import type { Result } from './journal.ts'
import { colour, heading, paint } from './output.ts'
import { recordTime } from './times.ts'

export interface Check {
  readonly title: string
  /** The script to run on the current Node.js, followed by its arguments. */
  readonly script: readonly string[]
}

/**
 * The number of parallel type checkers. Each checker recomputes the shared types, so the compiler
 * only gets the cores that the other checks do not use.
 */
const checkers = Math.min(4, Math.max(1, availableParallelism() - 2))

/**
 * Returns the command for an incremental type check. The results for unchanged files are kept in
 * the cache file named `cache`.
 */
const types = (cache: string): string[] => [
  ...['node_modules/typescript/bin/tsc', '--noEmit', '--pretty', String(colour)],
  ...['--checkers', String(checkers)],
  ...['--incremental', '--tsBuildInfoFile', `node_modules/.cache/${cache}.json`],
]

/**
 * The compiler is a Go program that retains nearly everything it allocates, so it is configured to
 * collect garbage only near a memory limit.
 */
const RARE_COLLECTIONS = { GOGC: 'off', GOMEMLIMIT: `${1 + 2 * checkers}GiB` }

/** These read the code without running it. The type checker and the linter begin. */
export const STATIC_CHECKS: readonly Check[] = [
  { title: 'types', script: types('types') },
  {
    title: 'lint',
    script: [
      'node_modules/@biomejs/biome/bin/biome',
      'ci',
      '--error-on-warnings',
      `--colors=${colour ? 'force' : 'off'}`,
    ],
  },
  {
    title: 'types of the dashboard',
    script: [...types('types-ui'), '-p', 'ui'],
  },
  {
    title: 'types of the React examples',
    script: [...types('types-example'), '-p', 'examples'],
  },
  {
    title: 'width of comments',
    script: ['scripts/comment-width.ts'],
  },
  { title: 'import rules', script: ['scripts/import-rules.ts'] },
  {
    title: 'dead code',
    script: ['node_modules/knip/bin/knip.js', '--no-progress'],
  },
  {
    title: 'code that only tests use',
    script: ['node_modules/knip/bin/knip.js', '--no-progress', '--production'],
  },
  { title: 'generated docs', script: ['scripts/gen-docs.ts', '--check'] },
]

/** Runs one check on each core, and prints and reports each result as soon as it is known. */
export async function runChecks(
  checks: readonly Check[],
  onResult: (result: Result) => void,
): Promise<void> {
  const waiting = checks.values()
  async function work(): Promise<void> {
    for (const { script, title: name } of waiting) {
      const options = { mode: 'collect', variables: RARE_COLLECTIONS } as const
      const { ok, output, ...times } = await runNode(script, options)
      recordTime({ kind: 'check', name, ...times })
      heading(name)
      if (!ok && output) console.log(output.trimEnd())
      const verdict = ok ? paint('ok', 32) : paint('FAILED', 31)
      console.log(`${verdict} in ${(times.clockMs / 1000).toFixed(1)} s`)
      onResult({ name, ...times, passed: Number(ok), failed: Number(!ok), skipped: 0 })
    }
  }
  await Promise.all(Array.from({ length: availableParallelism() }, work))
}
