/** Reads the arguments of scripts/test.ts. */
import type { Shard } from './shards.ts'

const SUITES = ['checks', 'more', 'release', 'system', 'long', 'sample'] as const
export type Suite = (typeof SUITES)[number] | 'default'

export interface Command {
  readonly suite: Suite
  readonly patterns: readonly string[]
  /** The options that the runner does not know, with their values. */
  readonly vitestArgs: readonly string[]
  readonly isListing: boolean
  readonly resumes: boolean
  readonly isOnlyFailed: boolean
  readonly shard: Shard | undefined
}

export class UsageError extends Error {}

export const USAGE = `Usage: npm test -- [FEATURE or part of a path ...] [options]

  --resume      Skip what has passed on this code
  --failed      Run only what failed when it last ran
  --shard=N/M   Run part N of M
  --list        Print the checks and files, and run nothing

Other options go to Vitest. scripts/testing/README.md describes the tiers and their commands.`

export async function readCommand(
  args: readonly string[],
  env: NodeJS.ProcessEnv,
): Promise<Command> {
  const suite = SUITES.find((name) => args[0] === `--${name}`) ?? 'default'
  const words = args.slice(suite === 'default' ? 0 : 1).values()
  const patterns: string[] = []
  const vitestArgs: string[] = []
  const flags = new Set<string>()
  let shard: Shard | undefined
  for (const word of words) {
    if (['--list', '--resume', '--failed'].includes(word)) flags.add(word)
    else if (word === '--shard') shard = readShard(words.next().value ?? '')
    else if (word.startsWith('--shard=')) shard = readShard(word.slice('--shard='.length))
    else if (word.startsWith('-') || vitestArgs.length > 0) vitestArgs.push(word)
    else patterns.push(word)
  }
  if (suite === 'checks' && vitestArgs.length > 0)
    throw new UsageError(
      `The checks have no option ${vitestArgs[0]}. They take --list, --resume, --failed and --shard.`,
    )
  if (
    (suite === 'long' || vitestArgs.length > 0) &&
    (flags.has('--resume') || flags.has('--failed'))
  )
    throw new UsageError(
      '--resume and --failed work neither with the long tests nor with options of Vitest, because the results of such runs are not kept.',
    )
  if (vitestArgs.length > 0) {
    // Only Vitest knows whether a word after one of its options is a value or a pattern.
    const { parseCLI } = await import('vitest/node')
    for (const pattern of parseCLI(['vitest', 'run', ...vitestArgs]).filter)
      patterns.push(...vitestArgs.splice(vitestArgs.lastIndexOf(pattern), 1))
  }
  const maySkip = !env.CI
  return {
    suite,
    patterns,
    vitestArgs,
    isListing: flags.has('--list'),
    resumes: maySkip && flags.has('--resume'),
    isOnlyFailed: maySkip && flags.has('--failed'),
    shard,
  }
}

function readShard(text: string): Shard {
  const [number = 0, count = 0] = /^\d+\/\d+$/.test(text) ? text.split('/').map(Number) : []
  if (number < 1 || number > count)
    throw new UsageError(`'${text}' is no shard. For the second of three, write --shard=2/3.`)
  return { number, count }
}
