/**
 * Compares two sets of answers that older-answers-load.ts has printed. To see the differences while
 * you work, save the output of each version, and pass the two files to this program.
 */
import { readFileSync } from 'node:fs'

type Leaves = Map<string, unknown>

/**
 * Values that depend on the version, on random numbers, or on the real time that a request took.
 */
const INCOMPARABLE = [
  /request_id$| version$|mpreg_node_info|mpreg_monitor_request_duration/,
  // A later version has more built-in functions.
  /mpreg_functions$|catalog_entries|mpreg_sync_entries/,
  // It also asks other nodes more questions, which moves their ids and their times of contact.
  /mpreg_rpc_(remote_requests\w*|relayed)_total$|event_id$|resource="send_buffer"/,
  // Release 0.4.0 gave the time of the request as the start of a queue's state.
  /body queue since$/,
]

const OPEN_TRACES = 'Run mpreg trace show to open a bad trace beside a good one.'

/** The sentences and commands of the doctor that have been rewritten, in the order of replacing. */
const REWORDED: readonly (readonly [string | RegExp, string])[] = [
  [
    /Mend what the error names(, or the consumer)?\./,
    `Fix this error where it arises. ${OPEN_TRACES}`,
  ],
  ['before its last release, start that one again', 'in the previous release, roll back to it'],
  ['put the messages back', 'redrive the dead letters'],
  [
    /Queue (\S+) of node \S+ gives up some of its messages: (.*) \(\d+ of (\d+) dead letters\)/,
    'Messages of queue $1 are failing, and it has $3 dead letters. A frequent error is: $2',
  ],
  [/: (\d+) by: /, ': $1 messages failed recently with: '],
  [/, against (.*?) before/, ', up from $1'],
  [
    /^(.*) have differed from the usual since (.*) are affected/,
    'this began at $2 $1 are affected',
  ],
  [/Find out what this work waits for, such as a [^.]+\./, OPEN_TRACES],
  [/gone for (.*), without a goodbye/, 'down for $1, without a clean shutdown'],
  ['somebody who killed it. If it is gone for good', 'a kill signal. If it will not return'],
  [/^mpreg explain function price$/, 'mpreg work show price --kind call --by node'],
  [/^mpreg explain function (\w+)$/, 'mpreg work show $1 --kind call'],
]

/**
 * Values that may differ by a share of the released value, because they are computed from the table
 * of measurements. CHANGELOG.md describes each difference.
 */
const APPROXIMATE: readonly (readonly [path: RegExp, share: number])[] = [
  // Release 0.4.0 took long polls for slow requests here.
  [/end_to_end_latency_p95_ms$/, 1],
  // The histograms are coarser, and the health score is computed from a percentile.
  [/p\d\d_(latency_)?(ms|seconds)/, 0.145],
  [/health_score(_ratio)?$/, 0.002],
  // The last minute and the last five minutes advance in steps of ten seconds.
  [/requests_per_second/, 0.06],
  [/^ repaired .*(last_5_minutes|(frames|probes|commands|requests)_\w*total)/, 0.04],
  [/^ repaired \/alerts\/history .*(timestamp|resolved_at)$/, 10 / 1.7e9],
  // These include the messages in which nodes report their resources to each other.
  [/mpreg_(rpc_(requests|commands|calls_\w+)|(peer_)?frames_\w+)_total/, 0.04],
  [/^ repaired .*(last_seen|observed_at)$/, 10 / 1.7e9],
  // While the last failures leave the five minutes, one step is a large share of those that remain.
  [/^ repaired .*(error_rate_percent body data|alerts\/history .*current_value)/, 1],
]

export function differences(released: unknown, present: unknown) {
  const now = leavesOf(present)
  const compared = [...leavesOf(released)].filter(([at]) => !INCOMPARABLE.some((is) => is.test(at)))
  const different = compared
    .filter(([at, value]) => !agree(at, value, now.get(at)))
    .map(([at, value]) => `${at}: was ${JSON.stringify(value)}, is ${JSON.stringify(now.get(at))}`)
  return { compared: compared.length, different }
}

function agree(at: string, was: unknown, is: unknown): boolean {
  // Every call now belongs to a trace, and not only one whose caller has named it.
  if (was === null && at.endsWith(' trace_id')) return is === null || typeof is === 'string'
  // An alert's text has figures of the moment, and names a cause only while one stands out.
  if (typeof was === 'string' && typeof is === 'string' && / error rate at node /.test(was))
    return at.startsWith(' repaired')
      ? was.split(':')[0] === is.split(':')[0]
      : anyItem(was) === anyItem(is)
  if (typeof was === 'string' && typeof is === 'string') {
    const reworded = REWORDED.reduce((text, [from, to]) => text.replace(from, to), was)
    return was === is || reworded === is.replace(/(?<=trace show )\w+ (?:--)?beside \w+ /, '')
  }
  if (typeof was !== 'number' || typeof is !== 'number') return was === is
  const [, share = 1e-9] = APPROXIMATE.find(([path]) => path.test(at)) ?? []
  return Math.abs(was - is) <= share * Math.abs(was)
}

/** Any of the errors may be chosen as the example. */
function anyItem(text: string): string {
  return text.replace(/item \d+/, 'an item')
}

function leavesOf(value: unknown, at = '', leaves: Leaves = new Map()): Leaves {
  if (Array.isArray(value)) {
    leaves.set(`${at}.length`, value.length)
    // An alert on a threshold now follows the other consequences, whatever its severity.
    const items = at.endsWith('consequences')
      ? value.toSorted((a, b) => a.code.localeCompare(b.code))
      : value
    for (const [index, item] of items.entries()) leavesOf(item, `${at}[${index}]`, leaves)
  } else if (typeof value === 'object' && value !== null) {
    for (const [key, member] of Object.entries(value)) leavesOf(member, `${at} ${key}`, leaves)
  } else if (typeof value === 'string' && at.endsWith('/prometheus body')) {
    for (const [, name, number] of value.matchAll(/^([^#].*) (\S+)$/gm))
      leaves.set(`${at} ${name}`, Number(number))
  } else if (typeof value === 'string' && at.startsWith(' commands')) {
    // The numbers are compared in the routes. A command must show them in the same words and order.
    const lines = value.replace(/\d+(\.\d+)?(-dev)?/g, '0').replace(/[ ─-]{2,}/g, ' ')
    for (const [index, line] of lines.split('\n').entries()) leaves.set(`${at}[${index}]`, line)
  } else leaves.set(at, value)
  return leaves
}

if (import.meta.main) {
  const [released, present] = process.argv.slice(2).map((file) => readFileSync(file, 'utf8'))
  const { different } = differences(JSON.parse(released ?? ''), JSON.parse(present ?? ''))
  process.stdout.write(`${[...different, `${different.length} differences`].join('\n')}\n`)
}
