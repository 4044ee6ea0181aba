/** The static checks, and the suites of scripts/test.ts that run them. */
import { availableParallelism } from 'node:os'

export interface Check {
  readonly title: string
  /** The script to run on the current Node.js, followed by its arguments. */
  readonly script: readonly string[]
  /** Each check belongs to `default` or to `slow-checks`, because CI does not run `quick`. */
  readonly suites: readonly ('default' | 'quick' | 'slow-checks')[]
}

export const colour = process.stdout.isTTY === true && !process.env.NO_COLOR

/**
 * The number of parallel type checkers. Each checker recomputes the shared types, so the compiler
 * only gets the cores that the tests do not use.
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
export const RARE_COLLECTIONS = { GOGC: 'off', GOMEMLIMIT: `${1 + 2 * checkers}GiB` }

export const checks: readonly Check[] = [
  { title: 'types', script: types('types'), suites: ['quick', 'default'] },
  {
    title: 'types of the dashboard',
    script: [...types('types-ui'), '-p', 'ui'],
    suites: ['quick', 'default'],
  },
  {
    title: 'types of the React examples',
    script: [...types('types-example'), '-p', 'examples'],
    suites: ['slow-checks'],
  },
  {
    title: 'lint',
    script: [
      'node_modules/@biomejs/biome/bin/biome',
      'ci',
      '--error-on-warnings',
      `--colors=${colour ? 'force' : 'off'}`,
    ],
    suites: ['quick', 'slow-checks'],
  },
  {
    title: 'width of comments',
    script: ['scripts/comment-width.ts'],
    suites: ['quick', 'default'],
  },
  { title: 'import rules', script: ['scripts/import-rules.ts'], suites: ['quick', 'slow-checks'] },
  {
    title: 'dead code',
    script: ['node_modules/knip/bin/knip.js', '--no-progress'],
    suites: ['slow-checks'],
  },
  {
    title: 'code that only tests use',
    script: ['node_modules/knip/bin/knip.js', '--no-progress', '--production'],
    suites: ['slow-checks'],
  },
  { title: 'generated docs', script: ['scripts/gen-docs.ts', '--check'], suites: ['slow-checks'] },
]
