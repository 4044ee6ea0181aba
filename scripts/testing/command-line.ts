/** Reads the arguments of scripts/test.ts. */
import type { Shard } from './shards.ts'

const SUITES = ['checks', 'more', 'release', 'system', 'long', 'sample'] as const
export type Suite = (typeof SUITES)[number] | 'default'

export interface Command {
  readonly suite: Suite
  readonly patterns: readonly string[]
  /** The first unknown option and the words after it. */
  readonly vitestArgs: readonly string[]
  readonly isListing: boolean
  readonly resumes: boolean
  readonly isOnlyFailed: boolean
  readonly shard: Shard | undefined
}

export class UsageError extends Error {}

export function readCommand(args: readonly string[], env: NodeJS.ProcessEnv): Command {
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
