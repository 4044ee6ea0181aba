/** `mpreg cache` reads and changes the cache of a fabric through one of its nodes. */
import { type Command, Option } from 'commander'
import {
  type CacheAnswer,
  type ClientCache,
  InvalidOptionError,
  OperationRefusedError,
} from '../../client-node.ts'
import { type ConnectionFlags, connecting, print, value, withClient } from './client.ts'
import { collect, positiveInteger, positiveSeconds } from './options/option-values.ts'
import { type FormatFlags, formatOption, printBody, printShort } from './output/body-output.ts'
import { printable } from './output/lines.ts'
import { CommandFailure, UsageError } from './output/outcome.ts'
import { printResult } from './output/remark.ts'
import { printTable, type TableContent } from './output/table.ts'

type CacheFlags = ConnectionFlags & FormatFlags

interface PutFlags extends CacheFlags {
  readonly ttl?: number
  readonly tag?: readonly string[]
}

/** The fields that `cache stats` shows without `--all`. */
const STATS_FIELDS = [
  'l1_statistics.entry_count',
  'l1_statistics.memory_bytes',
  'l1_statistics.memory_bytes_max',
  'l1_statistics.hit_rate',
  'l1_statistics.evictions',
]
const KEY = 'namespace:identifier, such as session:42; a version may follow, as in session:42:v2'

export function declareCacheCommands(cache: Command): void {
  connecting(cache.command('get'))
    .description('Print a value.')
    .argument('<key>', KEY)
    .addOption(wholeOption('entry'))
    .action((key: string, flags: CacheFlags) =>
      withCache(flags, async (client) => {
        const found = await client.request('get', { key })
        if (found === undefined) {
          const { explainCommand } = await import('./output/explain-command.ts')
          throw new CommandFailure([
            `There is no ${key}.`,
            `${explainCommand('cache', key)} shows why.`,
          ])
        }
        if (flags.format === undefined) print(found.value.text)
        else printBody(found.entry.text, flags.format)
      }),
    )

  connecting(cache.command('put'))
    .description('Store a value. It is JSON, or else plain text.')
    .argument('<key>', KEY)
    .argument('<value>', 'what to store')
    .option('--ttl <seconds>', 'how long to keep it; default: until it is evicted', positiveSeconds)
    .option('--tag <tag>', 'tag of the entry; repeatable', collect)
    .action((key: string, word: string, { tag, ttl, ...flags }: PutFlags) =>
      withCache(flags, async (client) => {
        await client.put(key, value(word), { ttlSeconds: ttl, tags: tag })
        printResult('✅', `Stored ${key}${ttl === undefined ? '' : ` for ${ttl} s`}.`)
      }),
    )

  connecting(cache.command('delete'))
    .description('Delete an entry, on all nodes.')
    .argument('<key>', KEY)
    .action((key: string, flags: CacheFlags) =>
      withCache(flags, async (client) => {
        if (!(await client.delete(key))) throw new CommandFailure(`There is no ${key}.`)
        printResult('✅', `Deleted ${key}.`)
      }),
    )

  connecting(cache.command('invalidate'))
    .description('Remove all entries that match, and what was computed from them.')
    .argument(
      '<pattern>',
      "a namespace, a key, 'prefix*', '*suffix', tag=NAME, or '*' for everything",
    )
    .action((pattern: string, flags: CacheFlags) =>
      withCache(flags, async (client) =>
        printResult('✅', `Removed ${entries(await client.invalidate(pattern))} of this node.`),
      ),
    )

  declareStatistics(cache)
}

function declareStatistics(cache: Command): void {
  connecting(cache.command('keys'))
    .description('List the keys that the node has in memory, one a line.')
    .argument('[namespace]', 'default: all', '')
    .argument('[pattern]', 'list only matching identifiers; * is a wildcard', '*')
    .addOption(wholeOption('list'))
    .action((namespace: string, pattern: string, { format, ...flags }: CacheFlags) =>
      withCache(flags, async (client) => {
        const keys = await client.keys(namespace, pattern)
        if (format !== undefined) printBody(JSON.stringify({ keys }), format)
        else if (keys.length > 0) process.stdout.write(`${keys.map(printable).join('\n')}\n`)
      }),
    )

  connecting(cache.command('stats'))
    .description('Show how full the cache of the node is, and its hit rate.')
    .option('--all', 'show every number')
    .addOption(formatOption('table'))
    .action(({ all = false, format = 'table', ...flags }: CacheFlags & { all?: boolean }) =>
      withCache(flags, async (client) =>
        printShort(textOf(await client.request('stats')), format, STATS_FIELDS, all),
      ),
    )

  connecting(cache.command('top'))
    .description('Show the entries of the node that are read most.')
    .argument('[namespace]', 'default: all', '')
    .option('--limit <n>', 'number of entries', positiveInteger, 10)
    .addOption(formatOption('table'))
    .action(
      (namespace: string, { format = 'table', limit, ...flags }: CacheFlags & { limit: number }) =>
        withCache(flags, async (client) => {
          const operation = { operation_type: 'top', namespace, max_entries: limit }
          const text = textOf(await client.request('namespace', { namespace_operation: operation }))
          if (format === 'table') printTable(topTable(text))
          else printBody(text, format)
        }),
    )
}

function topTable(text: string): TableContent {
  const { entries: listed } = JSON.parse(text) as {
    readonly entries: readonly {
      readonly key: string
      readonly access_count: number
      readonly size_bytes: number
      readonly age_seconds: number
      readonly ttl_remaining: number | null
    }[]
  }
  const rows = listed.map((one) => [
    one.key,
    String(one.access_count),
    String(one.size_bytes),
    `${Math.round(one.age_seconds)} s`,
    one.ttl_remaining === null ? '-' : `${Math.round(one.ttl_remaining)} s`,
  ])
  return { head: ['Key', 'Reads', 'Bytes', 'Age', 'Expires in'], rows }
}

/**
 * Runs `use` with a cache client. An operation that the cache refuses is reported as an ordinary
 * command failure, and an invalid key as a usage error.
 */
async function withCache(
  flags: ConnectionFlags,
  use: (cache: ClientCache) => Promise<void>,
): Promise<void> {
  try {
    await withClient(flags, (client) => use(client.cache))
  } catch (error) {
    if (error instanceof OperationRefusedError)
      throw new CommandFailure(error.message, { cause: error })
    if (error instanceof InvalidOptionError)
      throw new UsageError(`${error.message}.`, { cause: error })
    throw error
  }
}

function wholeOption(what: string): Option {
  return new Option('--format <format>', `print the whole ${what} in this format`).choices([
    'table',
    'json',
    'compact',
  ])
}

function textOf(answer: CacheAnswer | undefined): string {
  return answer?.value.text ?? '{}'
}

function entries(count: number): string {
  return count === 1 ? '1 entry' : `${count} entries`
}
