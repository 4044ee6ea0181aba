/** Asks a node about the work of its fabric, for the command line and the console alike. */

import { nearestName } from '../../../core/telemetry/index.ts'
import type { ManagementAnswer, ManagementPath, WorkKind } from '../../../core/wire/index.ts'
import { isBasicWork } from '../../../core/wire/index.ts'
import { answerFailure, queryOf } from '../monitoring/answers.ts'
import type { MonitorClient } from '../monitoring/client.ts'
import { bodyText, type Format } from '../output/body-output.ts'
import { noticeGaps } from '../output/gap-notice.ts'
import { CommandFailure } from '../output/outcome.ts'
import { notice } from '../output/remark.ts'
import { timeOf } from './local-time.ts'
import { seriesText } from './series-text.ts'
import { openWorkText } from './waits-text.ts'
import { momentText } from './work-text.ts'

type WorkPath = Extract<ManagementPath, `/work${string}`>
type Query = Parameters<typeof queryOf>[0]

export interface SubjectQuestion {
  readonly name: string
  /** Without it, the kind is that of the busiest work with this name. */
  readonly kind?: WorkKind | undefined
  readonly service?: string | undefined
  readonly by?: string | undefined
  readonly last?: number | undefined
}

export const SUBJECT_SECONDS = 3_600
/** The default splits of the kinds for which the node says little. */
const SPLITS: Partial<Record<WorkKind, string>> = {
  run: 'reason',
  dependency: 'caller',
  admission: 'reason',
  database: 'program',
}

type OpenQuestion = Pick<SubjectQuestion, 'kind'> &
  Readonly<Record<'name' | 'node', string | undefined>>

export class WorkQuestions {
  readonly #client: MonitorClient
  readonly #format: Format
  readonly #all: boolean

  /** Programs read the formats other than tables, so those have the newer kinds only with `all`. */
  constructor(
    client: MonitorClient,
    { all = false, format = 'table' }: { all?: boolean; format?: Format },
  ) {
    this.#all = all || format === 'table'
    this.#client = client
    this.#format = format
  }

  /** Returns the answer as text in the chosen format. Rejects with `CommandFailure`. */
  async text<P extends WorkPath>(
    path: P,
    query: Query,
    asTable: (answer: ManagementAnswer<P>) => string,
  ): Promise<string> {
    const { body, text } = await this.#ask(path, query)
    const { answered, asked } = body
    if (answered < asked)
      notice(`Only ${answered} of ${asked} nodes answered. The work of the others is missing.`)
    noticeGaps(body)
    return this.#format === 'table' ? asTable(body) : bodyText(text, this.#format)
  }

  /** Returns the answer as data. Rejects with `CommandFailure`. */
  async answer<P extends WorkPath>(path: P, query: Query): Promise<ManagementAnswer<P>> {
    return (await this.#ask(path, query)).body
  }

  async subject(question: SubjectQuestion): Promise<string> {
    const { last = SUBJECT_SECONDS, name, service } = question
    const kind = await this.#kindOf(question)
    const by = question.by ?? SPLITS[kind] ?? 'node'
    const edges =
      this.#format === 'table' ? (await this.#ask('/work/graph', { last })).body.edges : []
    return this.text('/work/series', { kind, name, service, by, last }, (answer) =>
      seriesText(answer, { kind, name, service, by }, edges),
    )
  }

  /** An empty table would pass for good news, so a name that nothing has is an error. */
  async open(query: OpenQuestion): Promise<string> {
    const { kind, name } = query
    let isEmpty = false
    const text = await this.text('/work/open', query, (answer) => {
      isEmpty = answer.open.length === 0
      return openWorkText(answer)
    })
    if (isEmpty && name !== undefined) await this.#kindOf({ kind, name })
    return text
  }

  /** @param words What follows "what happened", such as `at 03:12`. */
  moment(words: readonly string[], around?: number): Promise<string> {
    const at = timeOf(words.join(' ').replace(/^at /, '').replace(' at ', ' ') || 'now')
    return this.text('/work/moment', { at: Math.floor(at), around }, momentText)
  }

  /** Rejects with `CommandFailure` if no work of this name has been measured. */
  async #kindOf({ kind, last = SUBJECT_SECONDS, name, service }: SubjectQuestion) {
    const { body } = await this.#ask('/work', { kind, last, service }, true)
    const { work } = body
    const kinds = work.filter((one) => one.name === name).map((one) => one.kind)
    const found = kinds.find((one) => isBasicWork(one, undefined)) ?? kinds[0]
    if (found !== undefined) return found
    noticeGaps(body)
    const names = work.map((one) => one.name)
    // The name of a route begins with its method, which is easily left out.
    const nearest = names.find((one) => one.endsWith(` ${name}`)) ?? nearestName(name, names)
    const advice =
      nearest === undefined
        ? 'mpreg work list shows what was measured.'
        : `Did you mean '${nearest}'?`
    const unless = body.gaps?.length ? ', unless it is in the missing data' : ''
    throw new CommandFailure(
      `Error: No work named '${name}' was measured in the last ${last} s${unless}. ${advice}`,
    )
  }

  async #ask<P extends WorkPath>(path: P, query: Query, withRoutes = this.#format === 'table') {
    const hasKinds = !['/work/changes', '/work/open', '/work/resources'].includes(path)
    const all = hasKinds && this.#all ? 'true' : undefined
    const routes = hasKinds && withRoutes ? 'true' : undefined
    const answer = await this.#client.getJson(
      `/mgmt/v1${path}?${queryOf({ ...query, all, routes })}`,
    )
    if (answer.status !== 200) throw answerFailure(answer)
    const body = answer.body as unknown as ManagementAnswer<P> & ManagementAnswer<'/work/resources'>
    return { body, text: answer.text }
  }
}
