/** The filter that `mpreg trace list`, `mpreg tap` and the MCP tool `trace` share. */
import { type Command, InvalidArgumentError } from 'commander'
import { TRACE_OUTCOMES } from '../../../core/wire/index.ts'
import { answerFailure, queryOf } from '../monitoring/answers.ts'
import type { JsonAnswer } from '../monitoring/client.ts'
import { anyCase, collect, collectNames } from '../options/option-values.ts'
import { CommandFailure } from '../output/outcome.ts'

export interface FilterFlags {
  readonly node?: readonly string[] | undefined
  readonly cluster?: readonly string[] | undefined
  readonly release?: readonly string[] | undefined
  readonly outcome?: readonly string[] | undefined
  readonly failed?: boolean | undefined
  readonly slow?: boolean | undefined
  readonly error?: string | undefined
  /** In milliseconds. */
  readonly slowerThan?: number | undefined
  readonly attribute?: readonly string[] | undefined
}

const MS_OF: Readonly<Record<string, number>> = { ms: 1, s: 1_000, m: 60_000 }
const UNSUCCESSFUL = ['failed', 'refused', 'abandoned']
const outcomeOf = anyCase(TRACE_OUTCOMES)

export function filterOptions(command: Command): Command {
  return command
    .argument('[names...]', 'functions, routes, queues, workflows or steps; * stands for any text')
    .option('--failed', 'only work that failed, was refused, or was abandoned by its client')
    .option('--slow', 'only work that took three times as long as it usually does')
    .option(
      '--outcome <outcome>',
      `only work with this outcome: ${TRACE_OUTCOMES.join(', ')}; repeatable`,
      (word, before?: readonly string[]) => collect(outcomeOf(word), before),
    )
    .option('--error <text>', 'only work whose error contains this text, in any case')
    .option('--slower-than <time>', 'only work that took longer, such as 500ms or 2s', durationMs)
    .option('--node <name>', 'only work on these nodes, by name or URL; repeatable', collectNames)
    .option('--cluster <id>', 'only work in these clusters; repeatable', collectNames)
    .option('--release <name>', 'only work of this release; repeatable', collect)
    .option(
      '--attribute <name=value>',
      "only work with this attribute; repeatable, and needs an operator's token",
      collect,
    )
}

export function filterQuery(names: readonly string[], flags: FilterFlags): URLSearchParams {
  const { attribute, cluster, error, failed, node, outcome = [], release, slow, slowerThan } = flags
  const query = queryOf({ error, slower_than_ms: slowerThan })
  const outcomes = [...outcome, ...(failed ? UNSUCCESSFUL : []), ...(slow ? ['slow'] : [])]
  const lists = { name: names, node, cluster, release, attribute, outcome: outcomes }
  for (const [name, values = []] of Object.entries(lists))
    for (const value of values) query.append(name, value)
  return query
}

/** @throws {CommandFailure} If the node has refused the search. */
export function searchBody(answer: JsonAnswer): JsonAnswer['body'] {
  if (answer.status === 200 && Array.isArray(answer.body.traces)) return answer.body
  if (answer.status !== 200 && answer.status !== 404) throw answerFailure(answer)
  throw new CommandFailure(
    'Error: That node cannot search traces, because it is a Python node, or no node at all. Ask another node.',
  )
}

function durationMs(word: string): number {
  const [, number, unit = ''] = /^(\d{1,9}(?:\.\d{1,3})?)(ms|s|m)$/.exec(word.trim()) ?? []
  if (number === undefined) throw new InvalidArgumentError('Expected a time such as 500ms or 2s.')
  return Number(number) * (MS_OF[unit] ?? 1)
}
