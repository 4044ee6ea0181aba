/** `mpreg job tail` prints the output of a job, and follows it until the job ends. */
import { setTimeout as sleep } from 'node:timers/promises'
import { printableJson } from '../../core/base/index.ts'
import { asSentence } from '../../core/telemetry/index.ts'
import { type JobOutput, outputText } from '../../core/wire/index.ts'
import { AnswerFailure, bodyOf, queryOf } from './monitoring/answers.ts'
import type { MonitorClient } from './monitoring/client.ts'
import { CommandFailure } from './output/outcome.ts'
import { notice } from './output/remark.ts'

export interface TailFlags {
  readonly after?: string
  readonly follow: boolean
  readonly json?: boolean
}

const POLL_MS = 250
/** A node may restart while its job is followed. */
const PATIENCE_MS = 60_000

/** @throws {CommandFailure} If the job has ended without a result. */
export async function tailJob(
  client: MonitorClient,
  path: string,
  flags: TailFlags,
): Promise<void> {
  let last = ''
  const print = (text: string): void => {
    process.stdout.write(process.stdout.isTTY ? printableJson(text.replaceAll('\r', '')) : text)
    last = text || last
  }
  const endLine = (): void => print(last === '' || last.endsWith('\n') ? '' : '\n')
  try {
    for await (const page of pagesOf(client, path, flags)) {
      const { chunks, end, rewind } = page
      if (rewind !== null && !flags.json) {
        endLine()
        notice('An attempt has not counted. Its output is taken back, and goes on from there.')
      }
      print(flags.json ? jsonLines(page) : outputText(chunks, last))
      if (end !== null && end.state !== 'completed')
        throw new CommandFailure(asSentence(`The job has ended as ${end.state}: ${end.error}`))
    }
  } finally {
    if (process.stdout.isTTY) endLine()
  }
}

async function* pagesOf(client: MonitorClient, path: string, flags: TailFlags) {
  let query = queryOf({ after: flags.after ?? 0, revision: 0 })
  let answeredMs = Number.NEGATIVE_INFINITY
  for (;;) {
    let page: JobOutput
    try {
      page = (await bodyOf(client, `${path}?${query}`)) as unknown as JobOutput
    } catch (error) {
      const isFinal = error instanceof AnswerFailure && error.status < 500
      if (isFinal || performance.now() - answeredMs > PATIENCE_MS) throw error
      await sleep(4 * POLL_MS)
      continue
    }
    answeredMs = performance.now()
    yield page
    const isCaughtUp = page.after === Number(query.get('after'))
    if (page.end !== null || (isCaughtUp && !flags.follow)) return
    if (isCaughtUp) await sleep(POLL_MS)
    query = queryOf({ after: page.after, revision: page.revision })
  }
}

/** Each line is an event as the client yields it. */
function jsonLines({ after, chunks, end, rewind }: JobOutput): string {
  const lines = chunks.map(
    ({ json, offset }) => `{"type":"chunk","offset":${offset},"value":${json}}`,
  )
  if (rewind !== null) lines.unshift(JSON.stringify({ type: 'rewind', offset: rewind }))
  if (end !== null) lines.push(JSON.stringify({ type: 'end', offset: after, ...end }))
  return lines.map((line) => `${line}\n`).join('')
}
