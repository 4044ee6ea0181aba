/** `mpreg profile` shows which code uses a node's processor time or memory. */
import type { Command } from 'commander'
import {
  PROFILE_SECONDS,
  type Problem,
  type Profile,
  profiledAmount,
} from '../../../core/wire/index.ts'
import { answerFailure, bodyIfAny, queryOf } from '../monitoring/answers.ts'
import type { MonitorClient } from '../monitoring/client.ts'
import {
  type MonitoringFlags,
  monitorClient,
  monitoringOptions,
} from '../options/monitoring-options.ts'
import { positiveInteger } from '../options/option-values.ts'
import { type FormatFlags, formatOption, printBody } from '../output/body-output.ts'
import { printable } from '../output/lines.ts'
import { UsageError } from '../output/outcome.ts'
import { colors, localTime, tableText } from '../output/table.ts'

interface ProfileFlags extends MonitoringFlags, FormatFlags {
  readonly node?: string
  readonly heap?: boolean
  readonly seconds?: number
}

/** Longer than the longest profile, and than one node waits for another's. */
const TAKING_TIMEOUT_MS = 60_000
/** The call tree leaves out branches below this share. */
const SHOWN_SHARE = 0.05
const INDENT_MAX = 30

export function declareProfileCommand(command: Command): void {
  monitoringOptions(command)
    .argument('[id]', 'show this kept profile instead of taking one')
    .option('--node <name>', 'the node to profile; default: the one that is asked')
    .option('--heap', 'sample the allocations that stay in use, instead of processor time')
    .option(
      '--seconds <number>',
      `how long to sample, at most 30; default: ${PROFILE_SECONDS}`,
      positiveInteger,
    )
    .addOption(formatOption('table'))
    .action(async (id: string | undefined, flags: ProfileFlags) => {
      const { format = 'table', heap, node, seconds } = flags
      const query = queryOf({ node, seconds, kind: heap ? 'heap' : undefined })
      if (id !== undefined && query.size > 0)
        throw new UsageError('--node, --heap and --seconds take a new profile, so give no id.')
      const client = monitorClient(flags)
      const answer = await (id === undefined
        ? client.with({ timeoutMs: TAKING_TIMEOUT_MS }).postJson(`/mgmt/v1/profiles?${query}`, {})
        : client.getJson(pathOf(id)))
      if (answer.status !== 200) throw answerFailure(answer)
      if (format !== 'table') return printBody(answer.text, format)
      process.stdout.write(`${profileText(answer.body.profile as Profile)}\n`)
    })
}

/** Adds the file and line from a problem's profile, if the user may read profiles. */
export async function withProfiledPlace(client: MonitorClient, problem: Problem): Promise<Problem> {
  if (problem.profile === undefined) return problem
  const body = await bodyIfAny(client, pathOf(problem.profile))
  const place = (body?.profile as Profile | undefined)?.hotspots[0]?.place
  return place
    ? { ...problem, summary: `${problem.summary} The code is at ${printable(place)}.` }
    : problem
}

function pathOf(id: string): string {
  return `/mgmt/v1/profiles/${encodeURIComponent(id)}`
}

function profileText({ at, frames, hotspots, id, kind, node, seconds, total }: Profile): string {
  const share = (value: number): string => `${Math.round((100 * value) / total)} %`
  const all = profiledAmount(kind, total)
  const tree = frames
    .filter(({ value }) => value >= SHOWN_SHARE * total)
    .map(({ depth, is_application, name, place, value }) => {
      const line = `${share(value).padStart(5)} ${' '.repeat(Math.min(depth, INDENT_MAX))}${printable(`${name}  ${place}`)}`
      return is_application ? line : colors.dim(line)
    })
  return [
    colors.bold(printable(`Profile ${id} of ${node}, ${seconds} s from ${localTime(at)}`)),
    kind === 'cpu' ? `Code ran for ${all}.` : `${all} were allocated and stayed in use.`,
    hotspots.length === 0
      ? 'No function of the application was sampled.'
      : tableText({
          head: ['Function', 'Place', kind === 'cpu' ? 'Time' : 'Memory', 'Share'],
          rows: hotspots.map(({ name, place, value }) => [
            name,
            place,
            profiledAmount(kind, value),
            share(value),
          ]),
        }),
    ...tree,
  ].join('\n')
}
